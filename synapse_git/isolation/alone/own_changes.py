"""The files that make HEAD into one writer's checkout, in the form that they have in a worktree."""

from __future__ import annotations

import filecmp
import os
import stat
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.changes.commit.committing import Part
from synapse_git.changes.plumbing import index, line_ends
from synapse_git.changes.uncommitted.checkout_work import Blob
from synapse_git.history.lines.writers import Chosen
from synapse_git.history.recording.checkout.working_tree import git_mode
from synapse_git.isolation.files import mirror
from synapse_git.repo.git_objects import GITLINK


class OwnChange(NamedTuple):
    """``path``: relative, as the system spells it. ``mode``: as `os.lstat` gives it, 0 for a deleted file.

    ``content``: for a link, its target. None for a large file, which is copied from the original.
    """

    path: str
    mode: int
    content: bytes | None


def changes(parts: Sequence[Part], chosen: Chosen) -> list[OwnChange]:
    """Deletions come first, since a directory may take a file's place. Submodules are left out."""
    in_files = [change_of(part, chosen) for part in parts if part.blob.mode != GITLINK]
    return sorted(in_files, key=lambda change: bool(change.mode))


def write(change: OwnChange, original: str, root: str) -> None:
    """Make the change below ``root``, where nothing is anybody's work. Raises: OSError."""
    if not change.mode:
        mirror.remove_below(root, change.path)
        return
    target = mirror.make_parents(root, change.path)
    if change.content is None:
        mirror.copy_file(f"{original}/{change.path}", target)
    elif stat.S_ISLNK(change.mode):
        mirror.put_link(target, os.fsdecode(change.content))
    else:
        mirror.put_file(target, change.content, stat.S_IMODE(change.mode))


def is_intact(change: OwnChange, original: str, root: str) -> bool:
    """Is there a regular file below ``root`` with the content and executable bit that `write` gave it?"""
    file = f"{root}/{change.path}"
    try:
        mode = os.lstat(file).st_mode
        if not stat.S_ISREG(mode) or git_mode(mode) != git_mode(change.mode):
            return False
        if change.content is None:
            return filecmp.cmp(f"{original}/{change.path}", file, shallow=False)
        return mirror.read(file) == change.content
    except OSError:
        return False


def change_of(part: Part, chosen: Chosen) -> OwnChange:
    """If somebody else has renamed the file, it is under its old name."""
    file = part.file
    path = index.argument(file.place_for(chosen).path if part.partial else file.path)
    if not part.blob.mode:
        return OwnChange(path, 0, b"")
    mode, seen = file.state.copy.mode, file.load(file.state.copy.blob) if file.content is not None else None
    if not part.partial:
        return OwnChange(path, mode, seen)
    content = part.blob.content or b""
    if file.state.stored:  # a divided file has no filter, so only its line ends are converted
        content = line_ends.candidates(content, seen, size=0)[0]
    return OwnChange(path, _with_mode_of(part.blob, mode) if part.blob.mode != file.mode else mode, content)


def _with_mode_of(blob: Blob, mode: int) -> int:
    return mode | (mode & 0o444) >> 2 if blob.mode & stat.S_IXUSR else mode & ~0o111
