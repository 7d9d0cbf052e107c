"""Announce the files that an undo is about to write, and mark their history entries as the undo's afterwards.

The hub (our background process) may be killed between two writes. Without the announcement, the next recorder would
take the written files for ordinary edits, and `redo` would find nothing to reverse. See `Recorder.record_undo`.
"""

import os
from collections.abc import Sequence
from contextlib import suppress

import msgspec

from synapse_git.history.lines.writers import Cause, Writer
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage import replacing
from synapse_git.history.storage.records import Entry
from synapse_git.history.storage.store import Store

# The key is the worktree's id.
_KIND = "pending-undo-1"
# The fields in which an undo's entry differs from the entry that the recorder makes.
_MARKS = ("writer", "before", "removal", "undone", "places", "undone_turns", "partly_undone_turns")


class UndoWrite(msgspec.Struct, frozen=True):
    """One write of an undo.

    Attributes:
        blob: the id of the new content, or '' for a deletion.
        entry: the call, the reason and the `_MARKS` of the write's history entry.
        writer: the writer of the `Cause`, which also has the next two fields.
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
        cause = Cause(self.writer, self.entry.call, self.entry.reason, restores=True)
        return cause._replace(undoes_since=self.undoes_since, reverts_commit=self.reverts_commit)

    def has_happened(self, tree: WorkingTree) -> bool:
        """Return true if the file has changed, and has the announced content."""
        with suppress(OSError):
            now, before = replacing.snapshot(tree.full(self.path)), self.entry.before
            return now.blob == self.blob and (before is None or (now.mode, now.blob) != (before.mode, before.blob))
        return False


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
            newest = store.latest_entries_of(worktree, write.path, limit=1)
            if newest and newest[0].entry.call == write.entry.call:
                marks = {name: getattr(write.entry, name) for name in _MARKS}
                entry = msgspec.structs.replace(newest[0].entry, **marks)
                store.put_entry(worktree, write.path, entry, replaces=newest[0].id)
            else:
                store.put_entry(worktree, write.path, write.entry)
        store.put_fact(_KIND, str(worktree), None)
