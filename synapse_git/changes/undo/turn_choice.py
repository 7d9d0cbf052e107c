"""The turns that an undo takes out, and whose each recorded change is when they are replayed."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns.chosen_turns import TurnWork
from synapse_git.changes.undo.adopted_entries import AdoptedEntries
from synapse_git.changes.undo.request import Left, Request
from synapse_git.changes.work.checkout_work import Work, names_of
from synapse_git.history.lines.writers import PERSON, Writer, Writers
from synapse_git.history.storage import turns
from synapse_git.history.storage.store import Stored
from synapse_git.history.storage.turns import Turn

# An undo in a replay. It has no agents, so it counts as the person's.
UNDO = Writer(how="background")
# Whoever else has changed a file since a committed turn.
LATER = Writer(how="probably")


class ChosenTurns:
    """The turn ``first`` of the request's writer, and with ``since`` all later ones. In a replay, each is a writer."""

    def __init__(self, work: Work, request: Request, first: Turn) -> None:
        every = turns.of(work.store, request.writer)
        later = [turn for turn in every if turn.number > first.number]
        self.agent = request.writer
        self.turns = [first, *later] if request.since else [first]
        self.start, self.end = first.start, self.turns[-1].end
        # Did another session have the name then?
        self.is_inherited = bool(later) and later[-1].session != first.session
        self.by_turn = TurnWork(work, request.writer, ())
        self._request = request
        self._adopted = AdoptedEntries(work, request.writer)
        self._by_writer = {Writer((f"turn {turn.number}",)): turn for turn in every}
        self.writers = frozenset(Writer((f"turn {turn.number}",)) for turn in self.turns)
        self._repairs = _repairs(request.writer, work.store.entries_naming(request.writer, self.start, self.end))

    def includes(self, stored: Stored | None) -> bool:
        return stored is not None and self._is_by_agent(stored) and self.start <= stored.entry.at < self.end

    def writer_of(self, stored: Stored | None) -> Writer:
        """A change that is not on record counts as the person's."""
        if stored is None or stored.entry.undone:
            return UNDO if stored else PERSON
        entry = stored.entry
        during = (writer for writer, turn in self._by_writer.items() if turn.start <= entry.at < turn.end)
        if self._is_by_agent(stored):
            return next(during, entry.writer)
        if turn_review.is_by(self.agent, entry):
            return self._adopted.new_writer(stored) or entry.writer
        return entry.author

    def undone_by(self, stored: Stored | None) -> Writers:
        """The turns of this agent that the change has undone."""
        undone = stored.entry.undone_turns if stored else ()
        return frozenset(writer for writer, turn in self._by_writer.items() if (self.agent, turn.number) in undone)

    def start_of(self, writers: Writers) -> float:
        """When the first of these turns began, or the first chosen one if that is earlier."""
        return min([self.start, *(self._by_writer[writer].start for writer in writers)])

    def strip(self, owners: Writers) -> Writers:
        return owners - self.writers

    def built_on(self, path: str, builders: Writers, line: int = 0, detail: str = "") -> Left:
        numbers = (turn.number for writer, turn in self._by_writer.items() if writer in builders)
        later = sorted(number for number in numbers if number > self.turns[0].number)
        return Left(path, "built_on", self.names_of(builders - {LATER}), line, detail, later)

    def names_of(self, writers: Writers) -> list[str]:
        return names_of(Writer((self.agent,)) if writer in self._by_writer else writer for writer in writers)

    def _is_by_agent(self, stored: Stored) -> bool:
        entry = stored.entry
        if entry.writer.is_doubtful and (self._request.with_doubtful or self._adopted.was_given_to_agent(stored)):
            entry = replace(entry, writer=replace(entry.writer, doubt=""))
        is_own = turn_review.is_by(self.agent, entry) or stored.id in self._repairs
        if not is_own or self._request.spares(stored.entry.writer):
            return False
        return self._adopted.new_writer(stored) is None


def _repairs(agent: str, entries: Sequence[Stored]) -> set[int]:
    """The ids of the ``entries`` in which the agent gave a path the version back that it had replaced there.

    The history marks such a return of the others' work like a pop. But it may be one half of the agent's own rename.
    """
    replaced = set()
    found = set()
    for stored in entries:
        entry, place = stored.entry, (stored.worktree, stored.path)
        is_return = entry.moved == "pop" and (place, entry.after.blob) in replaced
        if is_return and turn_review.is_by(agent, replace(entry, moved="")):
            found.add(stored.id)
        elif entry.victims and entry.before and turn_review.is_by(agent, entry):
            replaced.add((place, entry.before.blob))
    return found
