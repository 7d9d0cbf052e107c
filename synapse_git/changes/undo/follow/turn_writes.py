"""Give each change of a file the writer that it has in a replay, and drop the changes that cancel out."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import zip_longest
from typing import NamedTuple

from synapse_git.changes.turns import file_versions, undo_reversals
from synapse_git.changes.turns.file_versions import FileStep, FileVersions, VersionRef, Write
from synapse_git.changes.turns.footprints import Footprint
from synapse_git.changes.uncommitted.checkout_work import Blob
from synapse_git.changes.undo.choose.turn_choice import LATER, PUT_ASIDE, ChosenTurns
from synapse_git.changes.undo.follow import amendments
from synapse_git.changes.undo.follow.amendments import Amended
from synapse_git.history.lines import line_matching
from synapse_git.history.storage.records import Entry, EntryKind, Move


class TurnWrites(NamedTuple):
    """For one file. ``in_head``: what HEAD has of it now. ``may_be_committed``: the replay goes through commits."""

    versions: FileVersions
    turns: ChosenTurns
    in_head: VersionRef
    may_be_committed: bool

    def of(self, first: Blob, changes: Sequence[FileStep], *, with_corrections: bool) -> Amended:
        """``changes``: without gaps, from the version ``first`` to the present one. Raises: CheckoutError."""
        redone = self._undos_and_redos(changes)
        writes, by_hooks = [], []
        for change, following in zip_longest(changes, changes[1:]):
            if change.stored and change.stored.id in redone:
                # Like a stash and its pop, the pair leaves each line its writer.
                writes.append(Write(PUT_ASIDE, self.versions.load(change.after), moved=redone[change.stored.id]))
                continue
            writes.append(self._write(change))
            if self._is_by_hooks(change, following):
                by_hooks.append(writes[-1])
        if self.may_be_committed:
            # A later version that was not kept is no obstacle, since the next one has its changes too.
            writes = [write for write in writes if write.result or write.writer in self.turns.writers]
            writes = self._without_absences(first, writes)
        writes = file_versions.without_detours(first, writes, self.turns.writers)
        return amendments.take_along(first, writes, self.turns.writers, by_hooks, with_corrections=with_corrections)

    def _write(self, change: FileStep) -> Write:
        stored, result = change.stored, self.versions.load(change.after)
        is_from_commits = stored is None or _came_with_head(stored.entry)
        if self.may_be_committed and is_from_commits:
            return Write(LATER, result)
        places = stored.entry.places if stored else ()
        writer, undoes = self.turns.writer_of(stored), self.turns.undone_by(stored)
        if self.may_be_committed and undoes and undoes <= self.turns.writers:
            # It may have taken only the uncommitted changes. The lines that it brought back are the turns' too.
            writer = min(undoes)
        return Write(writer, result, places, undoes, change.moved)

    def _undos_and_redos(self, changes: Sequence[FileStep]) -> dict[int, Move]:
        """By id, the undos that a recovery has reversed, and those recoveries.

        `round_trips` has dropped the exact pairs. These have other changes between them, and so must be replayed.
        """
        entries = [change.stored for change in changes if change.stored]
        moves: dict[int, Move] = {}
        for undo_id, reversal in undo_reversals.reversals(self.versions, entries).items():
            if reversal.entry.kind is EntryKind.RECOVERY:
                moves[undo_id], moves[reversal.id] = "stash", "pop"
        return moves

    def _is_by_hooks(self, change: FileStep, following: FileStep | None) -> bool:
        if self.turns.includes(change.stored):
            return False
        if change.stored:
            entry = change.stored.entry
            if entry.kind is not EntryKind.EDIT:
                return entry.kind is EntryKind.HOOK
            if entry.writer.agents and not entry.writer.is_guess:
                return False
        # In the person's commit, a hook's write looks like a save. So it counts only if it changes nothing but layout.
        committed = self.in_head
        if following and following.stored:
            committed = self.versions.at_head(following.stored)
        if not (self.may_be_committed and self.versions.is_same(change.after, committed)):
            return False
        return self._code(change.before) == self._code(change.after)

    def _code(self, version: VersionRef) -> tuple[bytes, tuple[bytes, ...]]:
        content = (self.versions.load(version) or file_versions.MISSING).content or b""
        return line_matching.unwrapped(content), line_matching.strings(content)

    def _without_absences(self, first: Blob, writes: Sequence[Write]) -> list[Write]:
        """Skip the time that the checkout spent on commits without the turns, as on main before their merge.

        Otherwise their lines would count as deleted, and as written anew by the merge.
        """
        if sum(write.writer == LATER for write in writes) < 2:
            return list(writes)
        result: list[Write] = []
        footprint, previous = Footprint(first, first), first
        left_at = None
        for write in writes:
            version = write.result or previous
            if write.writer in self.turns.writers:
                footprint, left_at = Footprint(first, version), None
            elif write.writer == LATER:
                gain = footprint.count_in(version) - footprint.count_in(previous)
                if gain < 0 and left_at is None:
                    left_at = len(result)
                elif gain > 0 and left_at is not None:
                    del result[left_at:]
                    left_at = None
            result.append(write)
            previous = version
        return result


def _came_with_head(entry: Entry) -> bool:
    """The recorder marks such a change only in an agent's call, and records the person's pull as a save."""
    is_persons_save = entry.kind is EntryKind.EDIT and not entry.writer.agents
    return entry.kind is EntryKind.HEAD_MOVE or (is_persons_save and entry.rebased)
