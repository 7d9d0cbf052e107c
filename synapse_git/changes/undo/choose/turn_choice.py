"""Find the turns that an undo takes out, and decide which turn or writer each recorded change belongs to.

A "turn" is an agent's work on one prompt. The edit history has an `Entry` for each change of a file, with its time and
its "writer" (an agent or the user). `Stored` is an entry with its id, checkout and path.

The entries name the agent, but not the turn. So an undo "replays" a file: it applies the recorded changes again, and
treats each turn as a separate writer. For `undo claude-1 3`:

    the change                          `writer_of`    `includes`
    claude-1 adds `retry()` in turn 3   "turn 3"       True
    the user adds `log()` meanwhile     the user       False
    claude-1 adds `save()` in turn 4    "turn 4"       False

Start at those two methods of `ChosenTurns`.
"""

from bisect import bisect_right
from collections.abc import Sequence
from functools import cached_property

from msgspec.structs import replace

from synapse_git.changes.turns import changed_databases, undo_reversals
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns.chosen_turns import TurnWork
from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, names_of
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
        turns: the chosen turns, oldest first. They last from the Unix time ``start`` to ``end``.
        writers: the writers that stand for the chosen turns in a replay, such as "turn 3".
        is_inherited: the first chosen turn was by an earlier session with the same agent name.
        by_turn: the checkout's uncommitted changes, with every turn of the agent as a separate writer.
        entries: the changes during the turns that the agent may have made, in any checkout, oldest first. `includes`
            says which of them are undone.

    Raises:
        UsageError: if a turn is unknown.
    """

    def __init__(self, work: CheckoutChanges, request: UndoRequest) -> None:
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
        # With `undo 2 4`, the period from start to end also has the changes of turn 3.
        in_period = self._times.entries(self.start, self.end)
        self.entries = [stored for stored in in_period if self.turn_of(stored.entry) in self.writers]

        self._put_back_ids = _put_back_by_agent(self.agent, self.entries)
        self._included_ids: set[int] = set()
        by_agent = list(filter(self._is_by_agent, self.entries))
        last_change_at = max((stored.entry.at for stored in by_agent), default=self.start)
        for stored in by_agent:
            # The pattern `*.db` ignores app.db, but not its "sidecar" app.db-wal. The undo leaves app.db alone, so
            # restoring an earlier app.db-wal would corrupt the database.
            if not changed_databases.is_sidecar(work.store, stored.worktree, stored.path, last_change_at):
                self._included_ids.add(stored.id)

    def includes(self, stored: Stored | None) -> bool:
        """Return true if ``stored`` is one of the changes to undo."""
        return stored is not None and stored.id in self._included_ids

    def writer_of(self, stored: Stored | None) -> Writer:
        """Return the writer that a change has in a replay. An unrecorded change (None) counts as the user's."""
        if stored is None:
            return PERSON
        entry = stored.entry
        if entry.kind is EntryKind.UNDO:
            return UNDO
        if self._is_by_agent(stored):
            return self.turn_of(entry) or entry.writer
        # The agent made this change, but it counts for no turn. Either `synapse-git adopt` has given it to another
        # writer, or it is only probably the agent's and the request keeps such changes.
        if turn_review.is_by(self.agent, entry):
            return self._adopted.new_writer(stored) or entry.writer
        # Any other change keeps its writer. `author` marks it as Git's if Git only moved lines, as in a stash.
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

        Say turn 1 added `debug()`, turn 2 removed it, and turn 1 was then undone. The undo of turn 2 must not bring
        `debug()` back, so it has to know of turn 1.
        """
        versions = FileVersions(self._work.store, self._work.tree)
        undone: set[Writer] = set()
        since = self.start
        while True:
            # `standing` lists the changes by undos that nobody has reversed.
            for stored in undo_reversals.standing(self._work.store, versions, self._work.worktree, since):
                undone |= self.undone_by(stored)
            earliest = self.start_of(frozenset(undone))
            if earliest >= since:
                return self.strip(frozenset(undone))
            # An undone turn began before `since`. The replay will start there, so search that period for undos too.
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
        """Return the report that the changes of ``builders`` depend on the chosen turns' changes in ``path``.

        If turn 3 is chosen, and turn 4 and Ben have built on it, the report names the agent and Ben, and the turn 4.
        """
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
        # A subagent's change belongs to the turn that started the subagent, even if it is made after that turn.
        at = self._times.of(entry)
        turns_begun = bisect_right(self._all_turns, at, key=lambda turn: turn.start)
        if turns_begun and at < self._all_turns[turns_begun - 1].end:
            return _as_writer(self._all_turns[turns_begun - 1].number)
        return None

    def _is_by_agent(self, stored: Stored) -> bool:
        """Return true if the undo counts this change as the agent's, in whichever turn it was made."""
        entry = stored.entry
        # A file changed while the agent ran `go build`, so the user may have saved it: the change is "doubtful". It
        # counts as the agent's with `--with-doubtful`, or if the user has given it to the agent by `synapse-git adopt`.
        if entry.writer.is_doubtful and (self._request.with_doubtful or self._adopted.was_given_to_agent(stored)):
            entry = replace(entry, writer=replace(entry.writer, doubt=""))
        is_own = turn_review.is_by(self.agent, entry) or stored.id in self._put_back_ids
        # `spares` is true for a change that the request keeps, as when it is only probably the agent's.
        if not is_own or self._request.spares(stored.entry.writer):
            return False
        return self._adopted.new_writer(stored) is None


def _as_writer(number: int) -> Writer:
    return Writer((f"turn {number}",))


def _put_back_by_agent(agent: str, entries: Sequence[Stored]) -> set[int]:
    """Return the ids of the agent's own changes that the history has recorded like a `git stash pop`.

    If somebody's lost changes return to a file, the history marks the entry as a "pop", which belongs to no turn. But
    the agent may have only put back what it had replaced. Such an entry can be one half of a rename, so the undo has to
    include it.
    """
    # A `call` is one tool call of the agent, and a `blob` is the id of a content.
    written_in_call = set()
    for stored in entries:
        if stored.entry.after.blob and turn_review.is_by(agent, stored.entry):
            written_in_call.add((stored.entry.call, stored.entry.after.blob))
    replaced = set()
    put_back_ids = set()
    for stored in entries:
        entry, location = stored.entry, (stored.worktree, stored.path)
        # The user had deleted a.py, and the agent runs `mv x.py a.py`, and later `mv a.py b.py`. The second move looks
        # like the return of the user's deletion. But the same call wrote the deleted content elsewhere.
        is_moved_away = entry.before and not entry.after.mode and (entry.call, entry.before.blob) in written_in_call
        # The agent discarded Ben's changes with `git checkout a.py`, and now copies his version back.
        restores_replaced = (location, entry.after.blob) in replaced
        is_put_back = entry.moved == "pop" and (is_moved_away or restores_replaced)
        if is_put_back and turn_review.is_by(agent, replace(entry, moved="")):
            put_back_ids.add(stored.id)
        elif entry.victims and entry.before and turn_review.is_by(agent, entry):
            # The agent has replaced a version that had uncommitted changes by others, the `victims`.
            replaced.add((location, entry.before.blob))
    return put_back_ids
