"""Detect a command line that discards changes by applying a diff in reverse.

``git diff | git apply -R`` discards uncommitted changes, just as ``git restore`` does. `source_of` finds the command
that prints the diff, and `effects` works out what is discarded.
"""

import os
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_git.base import layout
from synapse_hub.shell.files.programs import after_git_verb, git_verb
from synapse_hub.shell.git.git_words import invocation
from synapse_hub.shell.model.command import ShellCommand, Word, joined
from synapse_hub.shell.model.effects import UNKNOWN_PATHSPEC, Discards, Effect, Writes
from synapse_hub.shell.model.options import all_values, arguments

_GIT_DIFFS = ("diff", "diff-files", "diff-index")
_DIFF_OPTIONS_WITH_VALUE = "U= S G O I M= C= B= l output"
_SUMMARIES = {"stat", "numstat", "shortstat", "summary", "check", "name-only", "name-status", "quiet"}
# File names that stand for a pipe. The parser expands `<(…)` to /dev/fd/63.
_STREAMS = ("-", "/dev/stdin", "/dev/fd/63")


class Application(NamedTuple):
    """A command that applies a patch to the files in ``directory``.

    Attributes:
        files: the absolute paths that the patch may be read from.
        strip: how many leading components are dropped from the paths in the patch.
        only: if not empty, only these files are patched.
        excluded: the files that are skipped.
    """

    directory: str
    is_reverse: bool
    files: tuple[str, ...]
    strip: int
    only: tuple[str, ...]
    excluded: tuple[str, ...] = ()


def application(command: ShellCommand) -> Application | None:
    """Parse a ``git apply`` or ``patch`` command. Return None for another program, or if no file is changed."""
    if command.program in ("patch", "gpatch"):
        return _parse_patch(command)
    if "apply" in command.words and git_verb(command) == "apply":
        return _parse_git_apply(command)
    return None


def _parse_git_apply(command: ShellCommand) -> Application | None:
    words, directory = after_git_verb(command), invocation(command).directory
    given = arguments(words, "p C include exclude directory whitespace")
    only_reports = not _SUMMARIES.isdisjoint(given.options) and not given.has("apply")
    if only_reports or given.has("cached") or not directory:
        return None
    return Application(
        directory,
        given.has("R", "reverse"),
        _patch_files(command, directory, given.operands),
        _number(given.value("p"), default=1),
        only=tuple(filter(None, all_values(words, "include"))),
        excluded=tuple(filter(None, all_values(words, "exclude"))),
    )


def _parse_patch(command: ShellCommand) -> Application | None:
    given = arguments(command.words[1:], "p i d o r F B D V Y z strip input directory output")
    start = given.value("d", "directory")
    if given.has("dry-run", "C", "o", "output") or start is None or not command.directory:
        return None
    directory = joined(command.directory, start)
    if not command.existing(directory):
        return None
    return Application(
        directory,
        given.has("R", "reverse"),
        _patch_files(command, directory, [given.value("i", "input"), *given.operands[1:]]),
        _number(given.value("p", "strip"), default=-1),  # without -p, `patch` keeps only the last component
        only=tuple(filter(None, given.operands[:1])),
    )


def _number(word: Word, *, default: int) -> int:
    return int(word[:3]) if word and word.isdecimal() else default


def _patch_files(command: ShellCommand, directory: str, named: Sequence[Word]) -> tuple[str, ...]:
    """Return the paths that the patch may be read from: the ``named`` files, or else those of standard input."""
    if files := [joined(directory, word) for word in named if word and word not in _STREAMS]:
        return tuple(files)
    return tuple(joined(command.directory, text) for text in command.input if "\n" not in text)


def source_of(command: ShellCommand, earlier: Sequence[ShellCommand]) -> ShellCommand | None:
    """Return the earlier command whose diff ``command`` applies, through a pipe, a file or a variable."""
    applied = application(command)
    # If the input has several lines, as a here-document does, the patch is written in the command line itself.
    if applied is None or any("\n" in text for text in command.input):
        return None
    for index in reversed(range(len(earlier))):
        candidate = earlier[index]
        if any(change.path in applied.files for change in candidate.changes):
            # For `git diff >a.patch`, the parser lists the redirection first and `git diff` after it. So include the
            # next command, which may also be the last stage of a pipeline.
            return _last_diff(earlier[: index + 2], candidate.input)
    diff = _last_diff(earlier, command.input)
    # The patch comes from a file that no redirection has written. The diff is its source only if it has `--output`.
    if diff and applied.files and not command.input:
        return diff if any(str(word).startswith("--output") for word in diff.words) else None
    return diff


def _last_diff(commands: Sequence[ShellCommand], reader_input: Sequence[str]) -> ShellCommand | None:
    """Return the last of ``commands`` that prints a diff which can be the patch.

    ``reader_input`` is the `ShellCommand.input` of the command that reads the diff. If the diff is piped in, that input
    includes the diff command's arguments. So if the input is known, only a command with those arguments matches.
    """
    # Stream names and the formats of `printf` say nothing about which command has printed the diff.
    is_known = bool({*reader_input} - {*_STREAMS, "%s", "%s\\n"})
    for command in reversed(commands):
        if _prints_diff(command) and (not is_known or all(word in reader_input for word in command.words[1:] if word)):
            return command
    return None


def shown_stash(command: ShellCommand) -> str:
    """Return the stash entry that a ``git stash show`` prints, or '' for another command or an unknown entry."""
    if git_verb(command) != "stash":
        return ""
    match arguments(after_git_verb(command), _DIFF_OPTIONS_WITH_VALUE).operands:
        case ["show"]:
            return "refs/stash"
        case ["show", str(entry)]:
            return f"stash@{{{entry}}}" if entry.isdecimal() else entry
    return ""


def _prints_diff(command: ShellCommand) -> bool:
    is_synapse_diff = command.program == "synapse-git" and command.words[1:2] == ["diff"]
    if not (is_synapse_diff or command.program == "diff" or git_verb(command) in _GIT_DIFFS or shown_stash(command)):
        return False
    given = arguments(command.words[1:], _DIFF_OPTIONS_WITH_VALUE)
    return _SUMMARIES.isdisjoint(given.options) or "p" in given.options


def effects(command: ShellCommand) -> Iterator[Effect]:
    """Yield what the command discards by reversing the output of an earlier ``git diff`` or ``diff``."""
    diff, applied = command.applies, application(command)
    if diff is None or applied is None:
        return
    if git_verb(diff) in _GIT_DIFFS:
        yield from _discards_of_git_diff(diff, applied)
    elif diff.program == "diff" and applied.is_reverse:
        match arguments(diff.words[1:], "U C L x label").operands:
            case [str(old), str(new)]:
                source = "" if old in _STREAMS else joined(diff.directory, old)
                target = applied.only[0] if applied.only else new
                yield Writes(joined(applied.directory, target), source=source)


def _discards_of_git_diff(diff: ShellCommand, applied: Application) -> Iterator[Discards]:
    directory, words = invocation(diff).directory, after_git_verb(diff)
    given = arguments(words, _DIFF_OPTIONS_WITH_VALUE)
    # The changes are reversed only if exactly one of the two commands has `-R`.
    if ("R" in given.options) == applied.is_reverse or "no-index" in given.options:
        return
    if not directory or layout.root_around(directory) != layout.root_around(applied.directory):
        return  # the diff shows the changes of another checkout
    revisions, paths = _revisions_and_paths(words, directory)
    if len(revisions) > 1 or any(".." in str(revision) or "^!" in str(revision) for revision in revisions):
        return  # the diff compares two commits
    compared = tuple(_pathspec(path, directory, applied.directory) for path in paths)
    pathspecs = applied.only or compared or (".",)
    is_staged = given.has("cached", "staged")
    yield Discards(
        (*pathspecs, *(f":!{pattern}" for pattern in applied.excluded)),
        files="staged" if is_staged else "tracked",
        source="commit" if revisions or is_staged else "index",
        spelled_out=False,
    )


def _revisions_and_paths(words: list[Word], directory: str) -> tuple[list[Word], list[Word]]:
    """Split the operands of ``git diff`` into revisions and paths.

    Without ``--``, Git treats an operand as a path only if it is an existing file or a pattern.
    """
    if "--" in words:
        separator = words.index("--")
        return arguments(words[:separator], _DIFF_OPTIONS_WITH_VALUE).operands, words[separator + 1 :]
    operands = arguments(words, _DIFF_OPTIONS_WITH_VALUE).operands
    for index, word in enumerate(operands):
        if word is None or word.startswith(":") or "*" in word or os.path.lexists(joined(directory, word)):
            return operands[:index], operands[index:]
    return operands, []


def _pathspec(word: Word, typed_in: str, used_in: str) -> str:
    """Convert a path relative to the directory ``typed_in`` into a pathspec for the directory ``used_in``."""
    if not word:
        return UNKNOWN_PATHSPEC
    return word if word.startswith(":") else os.path.relpath(joined(typed_in, word), used_in)
