"""Let an undo survive a crash between writing the files and recording those writes in the edit history.

The hub (our background process) may be killed between two writes of an undo. The next scan of the worktree would take
the written files for ordinary edits, and `redo` would find nothing to reverse. So an undo has three steps:

1. `announce` stores the writes that the undo is about to make.
2. The undo writes the files, and the recorder makes a history entry for each, as for any change.
3. `mark` turns those entries into entries of the undo, and deletes the announcement.

After a crash, `Recorder` finds the announcement with `announced`, and finishes the recording of the files that were
written.
"""

import os
from collections.abc import Sequence

import msgspec

from synapse_git.history.lines.writers import Cause, Writer
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage import replacing
from synapse_git.history.storage.records import Entry
from synapse_git.history.storage.store import Store

# An announcement is a row of this kind in the history's table of "facts". Its key is the worktree's id.
_KIND = "pending-undo-1"
# The fields in which an undo's entry differs from the entry that the recorder makes.
_UNDO_FIELDS = ("writer", "before", "removal", "undone", "places", "undone_turns", "partly_undone_turns")


class UndoWrite(msgspec.Struct, frozen=True):
    """One write of an undo.

    Attributes:
        blob: the id of the new content, or '' for a deletion.
        entry: the history entry that the write is to get. Its ``before`` is the version that the write replaces.
        writer: the agent or user to whom the changed lines are attributed.
        undoes_since: when the first undone turn (an agent's work on one prompt) began, in Unix seconds, or else 0.
        reverts_commit: the changes that are undone are already in HEAD.
    """

    raw_path: bytes
    blob: str
    entry: Entry
    writer: Writer
    undoes_since: float
    reverts_commit: bool

    @property
    def path(self) -> str:
        return os.fsdecode(self.raw_path)

    @property
    def cause(self) -> Cause:
        """Who made the write and why, in the form that the recorder takes."""
        return Cause(
            self.writer,
            self.entry.call,
            self.entry.reason,
            restores=True,
            undoes_since=self.undoes_since,
            reverts_commit=self.reverts_commit,
        )

    def has_happened(self, tree: WorkingTree) -> bool:
        """Return true if the file has changed, and has the announced content."""
        try:
            now = replacing.snapshot(tree.full(self.path))
        except OSError:
            return False
        # A write may change only the mode. The file then has the announced content even before the write.
        before = self.entry.before
        is_unchanged = before is not None and now.mode == before.mode and now.blob == before.blob
        return now.blob == self.blob and not is_unchanged


def announce(store: Store, worktree: int, writes: Sequence[UndoWrite]) -> None:
    store.put_fact(_KIND, str(worktree), msgspec.msgpack.encode(writes))


def announced(store: Store, worktree: int) -> list[UndoWrite]:
    """Return the writes of an undo that has not been recorded."""
    raw = store.fact(_KIND, str(worktree))
    return store.decode(msgspec.msgpack.Decoder(list[UndoWrite]).decode, raw) if raw else []


def mark(store: Store, worktree: int, written: Sequence[UndoWrite]) -> None:
    """Mark one history entry of each written file as the undo's, and withdraw the announcement."""
    with store.transaction():
        for write in written:
            _mark_entry(store, worktree, write)
        store.put_fact(_KIND, str(worktree), None)


def _mark_entry(store: Store, worktree: int, write: UndoWrite) -> None:
    """Complete the entry that the recorder has made for ``write``. If it has made none, add the announced entry."""
    latest = store.latest_entries_of(worktree, write.path, limit=1)
    is_recorded = bool(latest) and latest[0].entry.call == write.entry.call
    if not is_recorded:
        store.put_entry(worktree, write.path, write.entry)
        return
    recorded = latest[0]
    undo_fields = {name: getattr(write.entry, name) for name in _UNDO_FIELDS}
    completed = msgspec.structs.replace(recorded.entry, **undo_fields)
    store.put_entry(worktree, write.path, completed, replaces=recorded.id)
