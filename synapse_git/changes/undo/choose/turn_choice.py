"""The turns that an undo takes out, and whose each recorded change is when they are replayed."""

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
from synapse_git.history.storage.records import EntryKind
from synapse_git.history.storage.store import Stored
from synapse_git.history.storage.turns import Turn

# An undo in a replay. It has no agents, so it counts as the person's.
UNDO = Writer(how="background")
# Whoever has changed a committed file without an entry, as by a pull.
LATER = Writer(how="probably")
# An undo and its reversal in a replay, which treats them like Git's stash and pop.
PUT_ASIDE = Writer(how="git")


class ChosenTurns:
    """The turns that a request names. In a replay, each turn is a writer. Raises: UsageError, for an unknown turn.

    ``entries``: all that name the agent during those turns, in any checkout, oldest first.
    """

    def __init__(self, work: Work, request: UndoRequest) -> None:
        self._work = work
        self._request = request
        self._every = turns.of(work.store, request.writer)
        self._by_writer = {_as_writer(turn.number): turn for turn in self._every}
        self._adopted = AdoptedEntries(work, request.writer)
        self.agent = request.writer
        self.turns = self._named_turns()
        self.writers = frozenset(_as_writer(turn.number) for turn in self.turns)
        self.start, self.end = self.turns[0].start, self.turns[-1].end
        # Did another session have the name then?
        self.is_inherited = self._every[-1].session != self.turns[0].session
        self.by_turn = TurnWork(work, request.writer, ())
        in_span = work.store.entries_naming(self.agent, self.start, self.end)
        self.entries = [stored for stored in in_span if self.turn_at(stored.entry.at) in self.writers]
        self._repairs = _repairs(self.agent, self.entries)
        self._included: set[int] = set()
        own = list(filter(self._is_by_agent, self.entries))
        last_at = max((stored.entry.at for stored in own), default=self.start)
        for stored in own:
            # An ignored database stays, and an earlier log beside it would corrupt it.
            if not changed_databases.is_sidecar(work.store, stored.worktree, stored.path, last_at):
                self._included.add(stored.id)

    def includes(self, stored: Stored | None) -> bool:
        return stored is not None and stored.id in self._included

    def writer_of(self, stored: Stored | None) -> Writer:
        """A change that is not on record counts as the person's."""
        if stored is None:
            return PERSON
        entry = stored.entry
        if entry.kind is EntryKind.UNDO:
            return UNDO
        if self._is_by_agent(stored):
            return self.turn_at(entry.at) or entry.writer
        if turn_review.is_by(self.agent, entry):
            return self._adopted.new_writer(stored) or entry.writer
        return entry.author

    def undone_by(self, stored: Stored | None) -> Writers:
        """The turns of this agent that the change has undone."""
        if stored is None:
            return NOBODY
        undone = {_as_writer(number) for agent, number in stored.entry.undone_turns if agent == self.agent}
        return frozenset(undone & self._by_writer.keys())

    @cached_property
    def undone_since(self) -> Writers:
        """The other turns whose undo stands, and came after the chosen ones or one of those others began."""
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
        """The changes that `undone_since` made in this checkout before the chosen turns, oldest first."""
        found = []
        for stored in self._work.store.entries_naming(self.agent, self.start_of(self.undone_since), self.start):
            is_here = stored.worktree == self._work.worktree and not stored.entry.ignored
            if is_here and self.writer_of(stored) in self.undone_since:
                found.append(stored)
        return found

    def start_of(self, writers: Writers) -> float:
        """When the first of these turns began, or the first chosen one if that is earlier."""
        return min([self.start, *(self._by_writer[writer].start for writer in writers)])

    def strip(self, owners: Writers) -> Writers:
        return owners - self.writers

    def built_on(self, path: str, builders: Writers, line: int = 0, detail: str = "") -> KeptChange:
        numbers = (turn.number for writer, turn in self._by_writer.items() if writer in builders)
        later = sorted(number for number in numbers if number > self.turns[0].number)
        names = self.names_of(builders - {LATER, PUT_ASIDE})
        return KeptChange(path, "built_on", names, line, detail, later, correction=names == [YOU])

    def names_of(self, writers: Writers) -> list[str]:
        return names_of(Writer((self.agent,)) if writer in self._by_writer else writer for writer in writers)

    def _named_turns(self) -> list[Turn]:
        store, request = self._work.store, self._request
        if request.turns:
            return [turn_review.find(store, self.agent, number) for number in sorted(set(request.turns))]
        first = turn_review.find(store, self.agent, request.turn or request.since or None)
        if request.since:
            return [turn for turn in self._every if turn.number >= first.number]
        return [first]

    def turn_at(self, at: float) -> Writer | None:
        begun = bisect_right(self._every, at, key=lambda turn: turn.start)
        if begun and at < self._every[begun - 1].end:
            return _as_writer(self._every[begun - 1].number)
        return None

    def _is_by_agent(self, stored: Stored) -> bool:
        entry = stored.entry
        if entry.writer.is_doubtful and (self._request.with_doubtful or self._adopted.was_given_to_agent(stored)):
            entry = replace(entry, writer=replace(entry.writer, doubt=""))
        is_own = turn_review.is_by(self.agent, entry) or stored.id in self._repairs
        if not is_own or self._request.spares(stored.entry.writer):
            return False
        return self._adopted.new_writer(stored) is None


def _as_writer(number: int) -> Writer:
    return Writer((f"turn {number}",))


def _repairs(agent: str, entries: Sequence[Stored]) -> set[int]:
    """The ids of the ``entries`` in which the agent gave a path the version back that it had replaced there.

    The history marks such a return of the others' work like a pop. But it may be one half of the agent's own rename.
    """
    arrivals = set()
    for stored in entries:
        if stored.entry.after.blob and turn_review.is_by(agent, stored.entry):
            arrivals.add((stored.entry.call, stored.entry.after.blob))
    replaced = set()
    found = set()
    for stored in entries:
        entry, place = stored.entry, (stored.worktree, stored.path)
        # Moving a file off a path that somebody had deleted earlier looks like the return of that deletion.
        is_moved_away = entry.before and not entry.after.mode and (entry.call, entry.before.blob) in arrivals
        is_return = entry.moved == "pop" and (is_moved_away or (place, entry.after.blob) in replaced)
        if is_return and turn_review.is_by(agent, replace(entry, moved="")):
            found.add(stored.id)
        elif entry.victims and entry.before and turn_review.is_by(agent, entry):
            replaced.add((place, entry.before.blob))
    return found
