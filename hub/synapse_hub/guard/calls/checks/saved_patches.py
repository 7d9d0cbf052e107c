"""Find whose uncommitted lines would be lost when a patch is applied in reverse.

Say Ana saves `git diff` to a file, and later runs `git apply -R` on that file. If the diff includes Ben's uncommitted
lines, those are discarded too. The patch may come from a file, a here-document, `git stash show -p` or `synapse-git
diff`. Start reading at `findings`.
"""

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from typing import NamedTuple

from synapse_git.base import files
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout
from synapse_git.views import patch_paths
from synapse_hub.guard.rules.files import file_lookups
from synapse_hub.guard.rules.model import pathspecs
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import File, Finding, Loss
from synapse_hub.guard.rules.model.owners import OWN, PERSON
from synapse_hub.shell.files import reversed_patches
from synapse_hub.shell.files.reversed_patches import Application
from synapse_hub.shell.model.command import ShellCommand, joined
from synapse_hub.shell.model.effects import EVERYTHING, Discards
from synapse_hub.shell.model.options import arguments

_FILE_HEADER = re.compile(rb"(?m)^--- ([^\t\r\n]+).*\n\+\+\+ ([^\t\r\n]+).*\n(?=@@)")
_HUNK = re.compile(rb"(?m)^@@.*\n((?:[-+ \\].*\n?|\r?\n)*)")


class _Hunk(NamedTuple):
    """One hunk of a patch, read in the direction in which it is applied.

    Attributes:
        expected: the lines that must be in the file, including the context.
        removed_at: the indexes in ``expected`` of the lines that the hunk removes.
        restored: the lines that the hunk adds.
    """

    expected: list[bytes]
    removed_at: list[int]
    restored: set[bytes]


def findings(ctx: CheckContext, commands: Sequence[ShellCommand]) -> Iterator[Finding]:
    """Yield a finding for each command whose patch would discard somebody else's lines. Raises: CheckoutError.

    ``git diff | git apply -R`` is not handled here: the command's `Step` already has that discard among its effects.
    """
    for command in commands:
        applied = reversed_patches.application(command)
        here = ctx.checkout(applied.directory) if applied else None
        if not applied or not here:
            continue
        # `command.applies` is the earlier command of the same command line that prints the patch, if there is one.
        if command.applies is None:
            changed = [*_by_text(ctx, here, applied, text) for text in _patch_texts(command, applied)]
        elif command.applies.program == "synapse-git" and applied.is_reverse:
            changed = [*_by_writer(ctx, here, command.applies)]
        elif patch := _stashed_patch(here, command.applies):
            changed = [*_by_text(ctx, here, applied, patch)]
        else:
            continue
        if lost := tuple(file for file in changed if file.owners - {OWN}):
            effect = Discards(tuple(file.path for file in lost))
            uncopied = file_lookups.lacks_copy(lost, ctx.unfinished(here))
            name = "git apply" if command.program == "git" else command.program
            yield Finding(name, Loss(effect, ctx.place(here), lost, uncopied=uncopied))


def _by_writer(ctx: CheckContext, here: Checkout, diff: ShellCommand) -> Iterator[File]:
    """Yield the files in ``synapse-git diff [WRITER] [-- PATH…]``, each with the owners of the changes shown."""
    words = [word or "" for word in diff.words[2:]]
    separator = words.index("--") if "--" in words else len(words)
    given = arguments(words[:separator], "turn agent C")
    if not given.operands and given.has("turn", "last"):
        return  # the command names no writer, and only the edit history knows whose turn it means
    # The files with uncommitted changes, by path.
    unfinished = ctx.unfinished(here)
    for path in pathspecs.matching(here, diff.directory, words[separator + 1 :] or EVERYTHING, unfinished):
        owners = ctx.owners(unfinished[path].ownership.owners, here)
        if given.operands == ["you"]:
            owners &= {PERSON}
        elif given.operands:
            owners = frozenset(owner for owner in owners if given.operands[0] in (owner.name, owner.ended))
        yield File(path, owners)


def _stashed_patch(here: Checkout, show: ShellCommand) -> bytes:
    """Return the patch that ``git stash show -p`` prints, or b'' if ``show`` is another command."""
    revision = reversed_patches.shown_stash(show)
    stash = git.commit_id(here.root, revision) if revision else ""
    if not stash:
        return b""
    given = arguments(show.words[1:], "")
    diff = ["diff-tree", "-p", "-R"] if given.has("R") else ["diff-tree", "-p"]
    patches = [git.output(here.root, *diff, f"{stash}^", stash, ok=(0, 128))]
    if given.has("u", "include-untracked") and (untracked := git.commit_id(here.root, f"{stash}^3")):
        patches.append(git.output(here.root, *diff, "--root", untracked))
    return os.fsencode("\n".join(patches))[:HISTORY_MAX_FILE_BYTES]


def _patch_texts(command: ShellCommand, applied: Application) -> Iterator[bytes]:
    yield from (os.fsencode(text) for text in command.input if "\n" in text)
    for path in filter(os.path.isfile, applied.files):
        with suppress(OSError):
            yield files.read(path, HISTORY_MAX_FILE_BYTES)


def _by_text(ctx: CheckContext, here: Checkout, applied: Application, patch: bytes) -> Iterator[File]:
    """Yield the files in which ``patch`` is applied in reverse, each with the owners of the changes undone."""
    parts = _FILE_HEADER.split(patch)
    for old, new, body in zip(parts[1::3], parts[2::3], parts[3::3], strict=True):
        # `git diff -R` swaps the `a/` and `b/` prefixes. Such a patch undoes changes when it is applied forwards.
        was_saved_reversed = old.startswith(b"b/")
        if applied.is_reverse == was_saved_reversed:
            continue
        path = _target(here, applied, old if new == b"/dev/null" else new)
        state = ctx.unfinished(here).get(path)
        if state is None:
            continue
        writers = state.ownership.owners
        lines = ctx.recorder(here).owned(state).lines
        # If the file also has a change as a whole, such as a new mode, all of its owners count.
        if lines is not None and not state.ownership.whole:
            hunks = [_read_hunk(text, is_reverse=applied.is_reverse) for text in _HUNK.findall(body)]
            writers = NOBODY.union(*(_undone_by(hunk, lines) for hunk in hunks))
        yield File(path, ctx.owners(writers, here))


def _target(here: Checkout, applied: Application, header: bytes) -> str:
    """Return the path in a patch's file header, relative to the checkout, or '' if the command skips the file."""
    name = "/".join(patch_paths.unquoted(os.fsdecode(header)).split("/")[applied.strip :])
    if any(fnmatchcase(name, pattern) for pattern in applied.excluded):
        return ""
    if applied.only and not any(fnmatchcase(name, pattern) for pattern in applied.only):
        name = next((path for path in applied.only if path.endswith(f"/{name}")), "")
    full = joined(os.path.realpath(applied.directory), name)
    # Even in a subdirectory, `git apply` reads the paths of a Git diff as relative to the top of the checkout. So keep
    # the name as it is unless it exists below the command's directory.
    return os.path.relpath(full, os.path.realpath(here.root)) if name and os.path.lexists(full) else name


def _read_hunk(text: bytes, *, is_reverse: bool) -> _Hunk:
    removal_mark, restoring_mark = (b"+", b"-") if is_reverse else (b"-", b"+")
    hunk = _Hunk([], [], set())
    for row in text.rstrip(b"\r\n").split(b"\n"):
        mark, line = row[:1], row[1:].rstrip()
        if mark == removal_mark:
            hunk.removed_at.append(len(hunk.expected))
        if mark == restoring_mark:
            hunk.restored.add(line)
        elif mark != b"\\":
            hunk.expected.append(line)
    return hunk


def _undone_by(hunk: _Hunk, lines: Sequence[Line]) -> Writers:
    """Return the writers whose added lines the hunk removes, or whose removed lines it restores."""
    # `lines` also has the removed lines. `positions` are the indexes of the lines that are in the file now.
    positions = [index for index, line in enumerate(lines) if not line.removed_by]
    texts = [lines[index].text.rstrip() for index in positions]
    size = len(hunk.expected)
    starts = [start for start, text in enumerate(texts) if [text] == hunk.expected[:1]]
    starts = [start for start in starts if texts[start : start + size] == hunk.expected]
    if len(starts) == 1:
        removed = [lines[positions[starts[0] + offset]] for offset in hunk.removed_at]
        bounds = [0, *positions, len(lines)]
        nearby = lines[bounds[starts[0]] : bounds[starts[0] + size + 1]]
    else:
        # The hunk's context has changed, or fits in several places. Count lines with the same text anywhere.
        removed_texts = {hunk.expected[offset] for offset in hunk.removed_at}
        removed = [lines[index] for index, text in zip(positions, texts, strict=True) if text in removed_texts]
        nearby = lines
    restored = [line for line in nearby if line.text.rstrip() in hunk.restored]
    return NOBODY.union(*(line.added_by for line in removed), *(line.removed_by for line in restored))
