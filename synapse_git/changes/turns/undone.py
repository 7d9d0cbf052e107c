"""Tell how much of a turn has been undone. This is only for display: no undo depends on it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from enum import StrEnum

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.turns.review import TurnSummary
from synapse_git.changes.work.checkout_work import Blob, is_called
from synapse_git.history.lines import line_matching
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage import activity
from synapse_git.history.storage.store import Store, Stored


class Extent(StrEnum):
    NONE = ""
    PART = "partly undone"
    WHOLE = "undone"


class UndoneTurns:
    """As in `activity.undone_turns`, only the undos since the last recovery count. May raise `CheckoutError`."""

    def __init__(self, store: Store, tree: WorkingTree, since: float) -> None:
        """``since``: when the oldest turn of interest began."""
        self._whole = activity.undone_turns(store)
        self._versions = FileVersions(store, tree, HISTORY_MAX_FILE_BYTES)
        for event in activity.read(store):
            if event.action is activity.Action.RECOVERY:
                since = max(since, event.at)
        self._named: set[tuple[str, int]] = set()
        # By root and path, oldest first.
        self._undos: dict[tuple[str, str], list[Stored]] = {}
        for worktree in store.worktrees():
            for stored in store.undo_entries(worktree.id, since):
                self._named.update(stored.entry.undone_turns)
                self._undos.setdefault((worktree.root, stored.path), []).append(stored)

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
            left = _count_hunks_in(after, old, new)
            if after == old:
                extent = Extent.WHOLE
            elif left < _count_hunks_in(before, old, new):
                extent = Extent.PART if left else Extent.WHOLE
        return extent


def _may_concern(undo: Stored, summary: TurnSummary) -> bool:
    """The undo of a writer names no turns, and may have taken from any earlier one."""
    turn, entry = summary.turn, undo.entry
    if entry.undone_turns:
        return (turn.agent, turn.number) in entry.undone_turns
    return entry.at > turn.start and is_called(entry.reason.removeprefix("undo of "), turn.agent)


def _count_hunks_in(version: Blob, old: Blob, new: Blob) -> int:
    """Count the hunks from ``old`` to ``new`` that are in effect in ``version``. In doubt, a hunk is."""
    old_lines, new_lines = _lines(old), _lines(new)
    in_old, in_new, present = Counter(old_lines), Counter(new_lines), Counter(_lines(version))
    count = 0
    for hunk in line_matching.hunks(old_lines, new_lines):
        added = [line for line in hunk.new if in_new[line] > in_old[line]]
        removed = [line for line in old_lines[hunk.start : hunk.end] if in_new[line] < in_old[line]]
        if added:
            count += any(present[line] > in_old[line] for line in added)
        elif removed:
            count += any(present[line] < in_old[line] for line in removed)
        else:  # it only moves lines
            count += 1
    return count


def _lines(blob: Blob) -> list[bytes]:
    """The lines with a word, with uniform ends."""
    lines = filter(line_matching.is_significant, line_matching.split(blob.content or b""))
    return [line_matching.without_end(line) + b"\n" for line in lines]
