"""Find the diff that a command applies in reverse. That discards changes, as ``git restore`` does."""

from __future__ import annotations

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
_DIFF_VALUED = "U= S G O I M= C= B= l output"
_SUMMARIES = {"stat", "numstat", "shortstat", "summary", "check", "name-only", "name-status", "quiet"}
_STREAMS = ("-", "/dev/stdin", "/dev/fd/63")


class Application(NamedTuple):
    """A command that applies a patch to the files in ``directory``.

    ``files``: the absolute paths that it may read the patch from. ``strip``: how many components it drops from the
    patch's paths. ``only``, ``excluded``: the files that it limits itself to, and those that it skips.
    """

    directory: str
    is_reverse: bool
    files: tuple[str, ...]
    strip: int
    only: tuple[str, ...]
    excluded: tuple[str, ...] = ()


def application(command: ShellCommand) -> Application | None:
    """Read a ``git apply`` or a ``patch``. None for another program, or if it changes no file."""
    if command.program in ("patch", "gpatch"):
        return _of_patch(command)
    if "apply" in command.words and git_verb(command) == "apply":
        return _of_git_apply(command)
    return None


def _of_git_apply(command: ShellCommand) -> Application | None:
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


def _of_patch(command: ShellCommand) -> Application | None:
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
        _number(given.value("p", "strip"), default=-1),  # by default, only the last component stays
        only=tuple(filter(None, given.operands[:1])),
    )


def _number(word: Word, *, default: int) -> int:
    return int(word[:3]) if word and word.isdecimal() else default


def _patch_files(command: ShellCommand, directory: str, named: Sequence[Word]) -> tuple[str, ...]:
    if files := [joined(directory, word) for word in named if word and word not in _STREAMS]:
        return tuple(files)
    return tuple(joined(command.directory, text) for text in command.input if "\n" not in text)


def source_of(command: ShellCommand, earlier: Sequence[ShellCommand]) -> ShellCommand | None:
    """Find the command of the line whose diff ``command`` applies, through a pipe, a file or a variable."""
    applied = application(command)
    if applied is None or any("\n" in text for text in command.input):
        return None
    for index in reversed(range(len(earlier))):
        writer = earlier[index]
        if any(change.path in applied.files for change in writer.changes):
            # A redirection is listed before its command, which may be the last of a pipeline.
            return _last_diff(earlier[: index + 2], writer.input)
    diff = _last_diff(earlier, command.input)
    if diff and applied.files and not command.input:  # it names a file that no redirection has written
        return diff if any(str(word).startswith("--output") for word in diff.words) else None
    return diff


def _last_diff(commands: Sequence[ShellCommand], typed: Sequence[str]) -> ShellCommand | None:
    """``typed``: the input of the command that reads it. If that is known, it has the words of the diff."""
    is_known = bool({*typed} - {*_STREAMS, "%s", "%s\\n"})
    for command in reversed(commands):
        if _prints_diff(command) and (not is_known or all(word in typed for word in command.words[1:] if word)):
            return command
    return None


def shown_stash(command: ShellCommand) -> str:
    """The revision of the entry that a ``git stash show`` prints; '' for another command or an unknown entry."""
    if git_verb(command) != "stash":
        return ""
    match arguments(after_git_verb(command), _DIFF_VALUED).operands:
        case ["show"]:
            return "refs/stash"
        case ["show", str(entry)]:
            return f"stash@{{{entry}}}" if entry.isdecimal() else entry
    return ""


def _prints_diff(command: ShellCommand) -> bool:
    is_ours = command.program == "synapse-git" and command.words[1:2] == ["diff"]
    if not (is_ours or command.program == "diff" or git_verb(command) in _GIT_DIFFS or shown_stash(command)):
        return False
    given = arguments(command.words[1:], _DIFF_VALUED)
    return _SUMMARIES.isdisjoint(given.options) or "p" in given.options


def effects(command: ShellCommand) -> Iterator[Effect]:
    """What a command discards by reversing the output of an earlier ``git diff`` or ``diff``."""
    diff, applied = command.applies, application(command)
    if diff is None or applied is None:
        return
    if git_verb(diff) in _GIT_DIFFS:
        yield from _of_git_diff(diff, applied)
    elif diff.program == "diff" and applied.is_reverse:
        match arguments(diff.words[1:], "U C L x label").operands:
            case [str(old), str(new)]:
                source = "" if old in _STREAMS else joined(diff.directory, old)
                target = applied.only[0] if applied.only else new
                yield Writes(joined(applied.directory, target), source=source)


def _of_git_diff(diff: ShellCommand, applied: Application) -> Iterator[Discards]:
    directory, words = invocation(diff).directory, after_git_verb(diff)
    given = arguments(words, _DIFF_VALUED)
    if ("R" in given.options) == applied.is_reverse or "no-index" in given.options:
        return
    if not directory or layout.root_around(directory) != layout.root_around(applied.directory):
        return  # those are the changes of another checkout
    revisions, paths = _revisions_and_paths(words, directory)
    if len(revisions) > 1 or any(".." in str(revision) or "^!" in str(revision) for revision in revisions):
        return  # it compares two commits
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
    """Split the operands of ``git diff``. Without ``--``, Git takes only existing files and patterns for paths."""
    if "--" in words:
        separator = words.index("--")
        return arguments(words[:separator], _DIFF_VALUED).operands, words[separator + 1 :]
    operands = arguments(words, _DIFF_VALUED).operands
    for index, word in enumerate(operands):
        if word is None or word.startswith(":") or "*" in word or os.path.lexists(joined(directory, word)):
            return operands[:index], operands[index:]
    return operands, []


def _pathspec(word: Word, typed_in: str, used_in: str) -> str:
    if not word:
        return UNKNOWN_PATHSPEC
    return word if word.startswith(":") else os.path.relpath(joined(typed_in, word), used_in)
