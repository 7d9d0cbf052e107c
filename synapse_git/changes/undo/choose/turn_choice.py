"""Find the turns that an undo takes out, and decide which turn or writer each recorded change belongs to.

A "turn" is an agent's work on one prompt. The recorded owners of a line name the agent, but not the turn. So an undo
"replays" a file: it applies the recorded changes again, and treats each turn as a separate writer, such as "turn 3".
`ChosenTurns.writer_of` gives the writer for each change.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from functools import cached_property

from msgspec.structs import replace

from synapse_git.changes.turns import changed_databases, undo_reversals
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns.chosen_turns import TurnWork
from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.uncommitted.checkout_work import Work, names_of
from synapse_git.changes.undo.choose.adopted_entries import AdoptedEntries
from synapse_git.changes.undo.request import KeptChange, UndoRequest
from synapse_git.history.lines.writers import NOBODY, PERSON, YOU, Writer, Writers
from synapse_git.history.storage import turns
from synapse_git.history.storage.records import Entry, EntryKind
from synapse_git.history.storage.store import Stored
from synapse_git.history.storage.subagent_runs import TurnTimes
from synapse_git.history.storage.turns import Turn

# In a replay, the writer of an earlier undo. It has no agents, so it counts as the user.
UNDO = Writer(how="background")
# The writer of a change to a committed file that the history has no entry for, such as one from a pull.
LATER = Writer(how="probably")
# In a replay, the writer of an undo and of its reversal. The pair is treated like a Git stash and its pop.
PUT_ASIDE = Writer(how="git")


class ChosenTurns:
    """The turns that a request names.

    Attributes:
        writers: the writers that stand for the chosen turns in a replay.
        is_inherited: the first chosen turn was by an earlier session with the same agent name.
        entries: the history entries that name the agent during the turns, in any checkout, oldest first.

    Raises:
        UsageError: if a turn is unknown.
    """

    def __init__(self, work: Work, request: UndoRequest) -> None:
        self._work = work
        self._request = request
        self._all_turns = turns.of(work.store, request.writer)
        self._turn_by_writer = {_as_writer(turn.number): turn for turn in self._all_turns}
        self._times = TurnTimes(work.store, request.writer)
        self._adopted = AdoptedEntries(work, request.writer)
        self.agent = request.writer
        self.turns = self._named_turns()
        self.writers = frozenset(_as_writer(turn.number) for turn in self.turns)
        self.start, self.end = self.turns[0].start, self.turns[-1].end
        self.is_inherited = self._all_turns[-1].session != self.turns[0].session
        self.by_turn = TurnWork(work, request.writer, ())
        in_span = self._times.entries(self.start, self.end)
        self.entries = [stored for stored in in_span if self.turn_of(stored.entry) in self.writers]
        self._repairs = _repairs(self.agent, self.entries)
        self._included: set[int] = set()
        own = list(filter(self._is_by_agent, self.entries))
        last_at = max((stored.entry.at for stored in own), default=self.start)
        for stored in own:
            # An ignored database is not undone. Restoring an earlier version of its log would corrupt it.
            if not changed_databases.is_sidecar(work.store, stored.worktree, stored.path, last_at):
                self._included.add(stored.id)

    def includes(self, stored: Stored | None) -> bool:
        """Return true if ``stored`` is one of the changes to undo."""
        return stored is not None and stored.id in self._included

    def writer_of(self, stored: Stored | None) -> Writer:
        """Return the writer that a change has in a replay. An unrecorded change (None) counts as the user's."""
        if stored is None:
            return PERSON
        entry = stored.entry
        if entry.kind is EntryKind.UNDO:
            return UNDO
        if self._is_by_agent(stored):
            return self.turn_of(entry) or entry.writer
        # The agent made this change, but it does not count for a turn. Somebody has adopted it, or the request spares
        # it.
        if turn_review.is_by(self.agent, entry):
            return self._adopted.new_writer(stored) or entry.writer
        # `author` is the entry's writer, marked as Git if Git only moved lines.
        return entry.author

    def undone_by(self, stored: Stored | None) -> Writers:
        """If the change is an undo, return the turns of this agent that it took out."""
        if stored is None:
            return NOBODY
        undone = {_as_writer(number) for agent, number in stored.entry.undone_turns if agent == self.agent}
        return frozenset(undone & self._turn_by_writer.keys())

    @cached_property
    def undone_since(self) -> Writers:
        """The agent's other turns that were undone after the chosen turns began, and were not restored since.

        If one of these began earlier, the search goes back to its start, and so on.
        """
        versions = FileVersions(self._work.store, self._work.tree)
        undone: set[Writer] = set()
        since = self.start
        while True:
            for stored in undo_reversals.standing(self._work.store, versions, self._work.worktree, since):
                undone |= self.undone_by(stored)
            earliest = self.start_of(frozenset(undone))
            if earliest >= since:
                return self.strip(frozenset(undone))
            since = earliest

    def undone_entries(self) -> list[Stored]:
        """Return the changes that the turns in `undone_since` made here before the chosen turns, oldest first."""
        entries = []
        for stored in self._work.store.entries_naming(self.agent, self.start_of(self.undone_since), self.start):
            is_here = stored.worktree == self._work.worktree and not stored.entry.ignored
            if is_here and self.writer_of(stored) in self.undone_since:
                entries.append(stored)
        return entries

    def start_of(self, writers: Writers) -> float:
        """Return the Unix time at which the earliest of ``writers`` and the chosen turns began."""
        return min([self.start, *(self._turn_by_writer[writer].start for writer in writers)])

    def strip(self, owners: Writers) -> Writers:
        """Return ``owners`` without the chosen turns."""
        return owners - self.writers

    def built_on(self, path: str, builders: Writers, line: int = 0, detail: str = "") -> KeptChange:
        """Return the report that the changes of ``builders`` depend on the chosen turns' changes in ``path``."""
        numbers = (turn.number for writer, turn in self._turn_by_writer.items() if writer in builders)
        later = sorted(number for number in numbers if number > self.turns[0].number)
        names = self.names_of(builders - {LATER, PUT_ASIDE})
        return KeptChange(path, "built_on", names, line, detail, later, correction=names == [YOU])

    def names_of(self, writers: Writers) -> list[str]:
        """Return the names to show for ``writers``. A turn is shown under the name of its agent."""
        return names_of(Writer((self.agent,)) if writer in self._turn_by_writer else writer for writer in writers)

    def _named_turns(self) -> list[Turn]:
        store, request = self._work.store, self._request
        if request.turns:
            return [turn_review.find(store, self.agent, number) for number in sorted(set(request.turns))]
        first = turn_review.find(store, self.agent, request.turn or request.since or None)
        if request.since:
            return [turn for turn in self._all_turns if turn.number >= first.number]
        return [first]

    def turn_of(self, entry: Entry) -> Writer | None:
        """Return the writer for the turn to which the change belongs, or None if it was made between turns."""
        at = self._times.of(entry)
        begun = bisect_right(self._all_turns, at, key=lambda turn: turn.start)
        if begun and at < self._all_turns[begun - 1].end:
            return _as_writer(self._all_turns[begun - 1].number)
        return None

    def _is_by_agent(self, stored: Stored) -> bool:
        """Return true if the undo counts this change as the agent's, in whichever turn it was made."""
        entry = stored.entry
        # A doubtful change may be either the agent's or the user's. Drop the doubt if the request or an adoption
        # settles it.
        if entry.writer.is_doubtful and (self._request.with_doubtful or self._adopted.was_given_to_agent(stored)):
            entry = replace(entry, writer=replace(entry.writer, doubt=""))
        is_own = turn_review.is_by(self.agent, entry) or stored.id in self._repairs
        if not is_own or self._request.spares(stored.entry.writer):
            return False
        return self._adopted.new_writer(stored) is None


def _as_writer(number: int) -> Writer:
    return Writer((f"turn {number}",))


def _repairs(agent: str, entries: Sequence[Stored]) -> set[int]:
    """Return the ids of the ``entries`` in which the agent restored a version that it had replaced at that path.

    When others' changes return like this, the history marks the entry like a stash pop, which belongs to no turn. But
    the entry may be one half of a rename by the agent, so the undo has to include it.
    """
    written_in_call = set()
    for stored in entries:
        if stored.entry.after.blob and turn_review.is_by(agent, stored.entry):
            written_in_call.add((stored.entry.call, stored.entry.after.blob))
    replaced = set()
    repair_ids = set()
    for stored in entries:
        entry, location = stored.entry, (stored.worktree, stored.path)
        # Moving a file off a path that somebody had deleted earlier looks like the return of that deletion.
        is_moved_away = entry.before and not entry.after.mode and (entry.call, entry.before.blob) in written_in_call
        is_return = entry.moved == "pop" and (is_moved_away or (location, entry.after.blob) in replaced)
        if is_return and turn_review.is_by(agent, replace(entry, moved="")):
            repair_ids.add(stored.id)
        # `victims` are the writers who lost uncommitted changes through this entry.
        elif entry.victims and entry.before and turn_review.is_by(agent, entry):
            replaced.add((location, entry.before.blob))
    return repair_ids
