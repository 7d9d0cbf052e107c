"""Tell how much of a turn has been undone."""

from __future__ import annotations

from collections.abc import Sequence
from enum import StrEnum

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.turns import undo_reversals
from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.turns.footprints import Footprint
from synapse_git.changes.turns.review import TurnSummary
from synapse_git.changes.work.checkout_work import Blob, is_called
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage import activity
from synapse_git.history.storage.store import Store, Stored


class Extent(StrEnum):
    NONE = ""
    PART = "partly undone"
    WHOLE = "undone"


class UndoneTurns:
    """A turn is undone in a file while that undo stands. Methods may raise `CheckoutError`."""

    def __init__(self, store: Store, tree: WorkingTree, since: float) -> None:
        """``since``: when the oldest turn of interest began."""
        self._versions = FileVersions(store, tree, HISTORY_MAX_FILE_BYTES)
        self._named: set[tuple[str, int]] = set()
        # By root and path, oldest first.
        self._undos: dict[tuple[str, str], list[Stored]] = {}
        standing_ids = set()
        for worktree in store.worktrees():
            for stored in undo_reversals.standing(store, self._versions, worktree.id, since):
                standing_ids.add(stored.id)
                self._named.update(stored.entry.undone_turns)
                self._undos.setdefault((worktree.root, stored.path), []).append(stored)
        self._whole = activity.undone_turns(store, since, lambda undo: undo.id in standing_ids)

    def extent(self, summary: TurnSummary) -> Extent:
        key = summary.turn.agent, summary.turn.number
        if key in self._whole:
            return Extent.WHOLE
        extents = set()
        for part in summary.parts:
            if part.not_kept:
                extents.add(Extent.NONE)
            for sides in part.sides:
                for path, (old, new) in sides.items():
                    undos = self._undos.get((part.root, path), ())
                    own = [undo for undo in undos if _may_concern(undo, summary)]
                    extents.add(self._in_file(old, new, own))
        if extents == {Extent.WHOLE}:
            return Extent.WHOLE
        if any(extents) or key in self._named:
            return Extent.PART
        return Extent.NONE

    def _in_file(self, old: Blob, new: Blob, undos: Sequence[Stored]) -> Extent:
        """How much the ``undos`` took of the change from ``old`` to ``new``."""
        extent = Extent.NONE
        for undo in undos:
            change = self._versions.change(undo)
            before, after = self._versions.load(change.before), self._versions.load(change.after)
            if before is None or after is None:
                continue
            footprint = Footprint(old, new)
            left = footprint.count_in(after)
            if after == old:
                extent = Extent.WHOLE
            elif left < footprint.count_in(before):
                extent = Extent.PART if left else Extent.WHOLE
        return extent


def _may_concern(undo: Stored, summary: TurnSummary) -> bool:
    """The undo of a writer names no turns, and may have taken from any earlier one."""
    turn, entry = summary.turn, undo.entry
    if entry.undone_turns:
        return (turn.agent, turn.number) in entry.undone_turns
    return entry.at > turn.start and is_called(entry.undone_writer, turn.agent)
