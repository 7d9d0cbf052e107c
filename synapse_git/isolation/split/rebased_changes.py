"""Apply an uncommitted change of a file to a commit other than the one that the change was made on."""

import stat

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.plumbing import file_merge, index, line_ends
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork


def content_on(commit: str, work: CheckoutChanges, file: FileWork, content: bytes | None) -> bytes | None:
    """Merge ``content``, a changed version of ``file``, with the file's version in ``commit``, and return the result.

    ``content`` and the result are in working-tree form. Return None if the two changes conflict. Anything other than
    two edits of a text file counts as a conflict. Raises: CheckoutError.
    """
    base, other = file.base, index.file_at(work.tree, commit, file.path)
    if not (base and other and content) or base.mode != other.mode or not stat.S_ISREG(base.mode):
        return None
    # `stored` is set if Git would store other content than is on disk, as when it converts line endings.
    is_converted = bool(file.state.stored)
    ours = content.replace(b"\r\n", b"\n") if is_converted else content
    earlier = work.tree.objects.read(base.id, HISTORY_MAX_FILE_BYTES)
    theirs = work.tree.objects.read(other.id, HISTORY_MAX_FILE_BYTES)
    if earlier is None or theirs is None:
        return None
    merged = file_merge.merge(work.tree, base=earlier, ours=ours, theirs=theirs)
    if merged is None:
        return None
    # Give the result the line endings of `content`. The first candidate is the likeliest, and size 0 means unknown.
    return line_ends.candidates(merged, content, size=0)[0] if is_converted else merged
