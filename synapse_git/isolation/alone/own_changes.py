"""Work out and write the files that turn a copy of HEAD into a checkout with only one agent's or user's changes.

The files have the form that they have in a worktree, such as CRLF line endings, not the form in which Git stores them.
"""

import filecmp
import os
import stat
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.changes.commit.committing import Part
from synapse_git.changes.plumbing import index, line_ends
from synapse_git.history.lines.writers import Chosen
from synapse_git.history.recording.checkout.working_tree import git_mode
from synapse_git.isolation.files import mirror
from synapse_git.repo.git_objects import GITLINK


class OwnChange(NamedTuple):
    """One file to write or delete in the copy.

    Attributes:
        path: the relative path, as the file system spells it.
        mode: the mode as `os.lstat` gives it, or 0 for a deleted file.
        content: the file's content, or a symlink's target. None for a large file, which is copied from the original
            checkout.
    """

    path: str
    mode: int
    content: bytes | None


def changes(parts: Sequence[Part], chosen: Chosen) -> list[OwnChange]:
    """Return the changes for ``parts``, which are the file versions that the ``chosen`` authors would commit.

    Deletions come first, because a directory may take a deleted file's place. Submodules are left out.
    """
    in_files = [change_of(part, chosen) for part in parts if part.blob.mode != GITLINK]
    return sorted(in_files, key=lambda change: bool(change.mode))


def write(change: OwnChange, original: str, root: str) -> None:
    """Apply ``change`` in the copy at ``root``. Raises: OSError.

    This overwrites whatever is in the way, so ``root`` must not contain anybody's work.
    """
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
    """Return true if the copy has a regular file with the content and executable bit that `write` gave it."""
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
    """Return the change for one file. If somebody other than ``chosen`` has renamed the file, use its old name."""
    file = part.file
    # A part is `partial` if its version differs from the file in the worktree, as when others' changes are left out.
    path = index.argument(file.place_for(chosen).path if part.partial else file.path)
    if not part.blob.mode:
        return OwnChange(path, 0, b"")
    # `file.state.copy` describes the file on disk, as the edit history has recorded it. `file.content` is None if the
    # history has no copy of the content, as for a large file.
    mode = file.state.copy.mode
    on_disk = file.load(file.state.copy.blob) if file.content is not None else None
    if not part.partial:
        return OwnChange(path, mode, on_disk)
    content = part.blob.content or b""
    # `stored` is set if Git stores the file in another form than it has on disk. A file whose changes were divided
    # between authors has no filter, so only its line endings need to be converted.
    if file.state.stored:
        content = line_ends.candidates(content, on_disk, size=0)[0]
    return OwnChange(path, executable_like(part.blob.mode, mode) if part.blob.mode != file.mode else mode, content)


def executable_like(model: int, mode: int) -> int:
    """Return ``mode`` with the executable bits cleared, or, if ``model`` is executable, set for all who may read."""
    return mode | (mode & 0o444) >> 2 if model & stat.S_IXUSR else mode & ~0o111
