"""Apply a writer's change of a file to another commit than the one that it was made on."""

from __future__ import annotations

import stat

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.plumbing import file_merge, index, line_ends
from synapse_git.changes.uncommitted.checkout_work import FileWork, Work


def content_on(commit: str, work: Work, file: FileWork, content: bytes | None) -> bytes | None:
    """What ``content``, a version of ``file`` in the worktree's form, becomes on ``commit``. Raises: CheckoutError.

    None if the two changes conflict. So does anything but two edits of a text file.
    """
    base, other = file.base, index.file_at(work.tree, commit, file.path)
    if not (base and other and content) or base.mode != other.mode or not stat.S_ISREG(base.mode):
        return None
    is_converted = bool(file.state.stored)
    ours = content.replace(b"\r\n", b"\n") if is_converted else content
    earlier = work.tree.objects.read(base.id, HISTORY_MAX_FILE_BYTES)
    theirs = work.tree.objects.read(other.id, HISTORY_MAX_FILE_BYTES)
    if earlier is None or theirs is None:
        return None
    merged = file_merge.merge(work.tree, base=earlier, ours=ours, theirs=theirs)
    if merged is None:
        return None
    return line_ends.candidates(merged, content, size=0)[0] if is_converted else merged
