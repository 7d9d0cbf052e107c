"""Make sure that the edit history has a readable copy of some content before it is overwritten or deleted."""

import errno
import os
import stat
import time

from synapse_git.base.files import open_file
from synapse_git.history.lines.writers import Writer
from synapse_git.history.storage.blobs import Blobs
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import Copy, Entry, FileState, Stamp
from synapse_git.history.storage.replacing import ConcurrentWrite, PathSnapshot
from synapse_git.history.storage.store import Store


def keep(blobs: Blobs, full: str, standing: PathSnapshot) -> None:
    """Copy the file ``full`` into ``blobs``, unless an intact copy exists. Sync the copy to disk, and verify it.

    ``standing`` describes the content that the file is expected to have.

    Raises: ConcurrentWrite, OSError.
    """
    if not blobs.is_intact(standing.blob):
        if stat.S_ISLNK(standing.mode):
            blob = blobs.put(os.readlink(os.fsencode(full)))
        else:
            with open_file(full) as file:
                blob = blobs.put_stream(file, standing.size, beyond_limit=True)
        if blob != standing.blob:
            raise ConcurrentWrite
    _read_back(blobs, standing.blob)


def keep_staged(store: Store, worktree: int, path: str, mode: int, content: bytes, actor: Writer) -> float:
    """Save a version that only Git's index has. Return the Unix time at which ``recover --at`` finds it.

    Raises: OSError.
    """
    blob = store.blobs.put(content)
    _read_back(store.blobs, blob)
    # Users select a version by its time in whole seconds. So date this copy at the latest past second that no other
    # version of the file has.
    now, entries = time.time(), (stored.entry for stored in store.entries_of(worktree, path))
    taken = {int(copy.at) for entry in entries for copy in (entry.before, entry.after) if copy}
    at = next(second for second in range(int(now) - 1, 0, -1) if second not in taken)
    copy, state = Copy(mode, len(content), blob, at), store.file(worktree, path)
    # ``undone`` marks the entry as made by an undo, so that it does not count as a loss.
    undone = FileState(copy, Stamp(), Ownership(), now)
    after = state.copy if state else Copy()
    entry = Entry(now, actor, reason="unstaged by undo", before=copy, after=after, removal=True, undone=undone)
    store.put_entry(worktree, path, entry)
    return at


def _read_back(blobs: Blobs, blob: str) -> None:
    blobs.sync(blob)
    if not blobs.is_intact(blob):
        raise OSError(errno.EIO, "its copy in the history cannot be read back")
