"""Prepare a file's recorded changes for a replay: give each its writer, and drop those that cancel out.

To undo a "turn" (an agent's work on one prompt), its lines must be told from all others. A "replay" does that by
applying the file's changes again, each as a `Write` with a writer. Start at `TurnWrites.of`. For example:

    change                               writer in the replay
    the agent edits the file in turn 3   turn 3
    a commit hook reformats those lines  turn 3, so that they are undone too
    a pull changes the file              `LATER`, if committed changes are undone
    an undo, which is later redone       `PUT_ASIDE`, as is the redo

A change's ``stored`` is its history entry, or None if it only fills a gap between two entries. A write's ``result`` is
the file after it, or None if that content was not kept.
"""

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
    """Converts the changes of one file into the writes of a replay.

    Attributes:
        turns: the turns being undone.
        in_head: HEAD's current version of the file.
        may_be_committed: HEAD may have some of the turns' changes, so the replay goes through commits.
    """

    versions: FileVersions
    turns: ChosenTurns
    in_head: VersionRef
    may_be_committed: bool

    def of(self, first: Blob, changes: Sequence[FileStep], *, with_corrections: bool) -> Amended:
        """Return the writes to replay for ``changes``.

        ``changes`` must lead from the version ``first`` to the current version without gaps. Raises: CheckoutError.
        """
        redone = self._undos_and_redos(changes)
        writes, by_hooks = [], []
        for change, following in zip_longest(changes, changes[1:]):
            if change.stored and change.stored.id in redone:
                # Treat an undo and its reversal like a stash and its pop, so that each line keeps its writer.
                writes.append(Write(PUT_ASIDE, self.versions.load(change.after), moved=redone[change.stored.id]))
                continue
            writes.append(self._write(change))
            if self._is_by_hooks(change, following):
                by_hooks.append(writes[-1])
        if self.may_be_committed:
            # If the content of somebody else's write was not kept, skip that write. The next version has its changes
            # too.
            writes = [write for write in writes if write.result or write.writer in self.turns.writers]
            writes = self._without_absences(first, writes)
        # Say Ben deletes a line of the turn, and his next write puts it back. Drop both writes, so that the line still
        # belongs to the turn.
        writes = file_versions.without_detours(first, writes, self.turns.writers)
        # Split off what commit hooks or the user's corrections changed in the turns' lines, and attribute it to the
        # turns.
        return amendments.take_along(first, writes, self.turns.writers, by_hooks, with_corrections=with_corrections)

    def _write(self, change: FileStep) -> Write:
        stored, result = change.stored, self.versions.load(change.after)
        is_from_commits = stored is None or _came_with_head(stored.entry)
        if self.may_be_committed and is_from_commits:
            return Write(LATER, result)
        # An undo of only some changes has recorded the positions of its hunks. Among repeated lines, a diff could only
        # guess them.
        places = stored.entry.places if stored else ()
        # If the change is an earlier undo, `undoes` has the turns of this agent that it took out.
        writer, undoes = self.turns.writer_of(stored), self.turns.undone_by(stored)
        if self.may_be_committed and undoes and undoes <= self.turns.writers:
            # The turn wrote `limit = 30`, committed it, and made it `limit = 25`. A plain undo has since brought back
            # `limit = 30`. That line must go now too, so the earlier undo counts as one of the turns.
            writer = min(undoes)
        return Write(writer, result, places, undoes, change.moved)

    def _undos_and_redos(self, changes: Sequence[FileStep]) -> dict[int, Move]:
        """Map the entry id of each undo that a recovery has reversed to "stash", and that recovery's id to "pop".

        `round_trips` has already dropped a plain "undo, redo". But "undo, Ben's edit, redo" must be replayed.
        """
        entries = [change.stored for change in changes if change.stored]
        moves: dict[int, Move] = {}
        for undo_id, reversal in undo_reversals.reversals(self.versions, entries).items():
            if reversal.entry.kind is EntryKind.RECOVERY:
                moves[undo_id], moves[reversal.id] = "stash", "pop"
        return moves

    def _is_by_hooks(self, change: FileStep, following: FileStep | None) -> bool:
        """Return true if a commit hook seems to have made ``change``. ``following`` is the next change, if any."""
        if self.turns.includes(change.stored):
            return False
        if change.stored:
            entry = change.stored.entry
            if entry.kind is not EntryKind.EDIT:
                return entry.kind is EntryKind.HOOK
            # An agent is known to have made this edit itself. `agents` is empty for the user, and `is_guess` is true
            # for a writer that is known only from the time of the change.
            if entry.writer.agents and not entry.writer.is_guess:
                return False
        # When the user commits, a hook's write looks like a save in the editor. So it counts as a hook's only if its
        # result was committed, and it changed nothing but layout. The next entry shows what HEAD had by then. If there
        # is no such entry, use HEAD's current version.
        committed = self.in_head
        if following and following.stored:
            committed = self.versions.at_head(following.stored)
        if not (self.may_be_committed and self.versions.is_same(change.after, committed)):
            return False
        return self._without_layout(change.before) == self._without_layout(change.after)

    def _without_layout(self, version: VersionRef) -> tuple[bytes, tuple[bytes, ...]]:
        """Return the text of ``version`` without its layout, and its string literals."""
        content = (self.versions.load(version) or file_versions.MISSING).content or b""
        return line_matching.unwrapped(content), line_matching.strings(content)

    def _without_absences(self, first: Blob, writes: Sequence[Write]) -> list[Write]:
        """Drop the writes from the time that the checkout spent on commits without the turns' changes.

        For example, the user switches to main, and then merges the turns' branch. The turns' lines would otherwise
        count as deleted by the switch, and as newly written by the merge.
        """
        if sum(write.writer == LATER for write in writes) < 2:
            return list(writes)
        result: list[Write] = []
        # The footprint has the hunks that the turns have made so far. `count_in` counts how many of them a version has.
        footprint, previous = Footprint(first, first), first
        # The index in `result` of the write with which the turns' changes left the checkout.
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
    """Return true if Git changed the file along with HEAD, as in a pull."""
    # The history marks such a change only during an agent's tool call. It records the user's pull as a save.
    is_users_save = entry.kind is EntryKind.EDIT and not entry.writer.agents
    # `rebased` means that HEAD's version of the file changed too, for whatever reason.
    return entry.kind is EntryKind.HEAD_MOVE or (is_users_save and entry.rebased)
