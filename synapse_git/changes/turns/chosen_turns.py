"""Treat only some of an agent's turns as that agent's changes, so that those turns can be committed alone.

A "turn" is all that an agent does for one prompt. The commit code selects lines by their writer. So to commit only
Ana's turn 2, `TurnWork` shows the lines of her turns 1 and 3 as written by two made-up writers, ``turn 1`` and ``turn
3``.

The record of who wrote each line has no timestamps. So if several turns have written a file, we "replay" its history
entries to find out which turn wrote which line.
"""

import stat
from collections.abc import Collection, Iterable, Sequence
from itertools import dropwhile, islice, takewhile, tee
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.changes.turns import file_versions
from synapse_git.changes.turns.file_versions import FileStep, FileVersions, VersionRef, Write
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges, FileWork, written_by
from synapse_git.history.lines import line_matching, line_owners, new_head
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import PERSON, Writer, Writers
from synapse_git.history.recording.checkout.reading import has_content
from synapse_git.history.storage import turns
from synapse_git.history.storage.file_owners import Owned, Ownership
from synapse_git.history.storage.records import Entry, FileState
from synapse_git.history.storage.store import Stored
from synapse_git.history.storage.subagent_runs import TurnTimes
lazy from synapse_git.changes.turns import review, undo_reversals
lazy from synapse_git.history.recording.losses.rewinds import REWIND

_PREFIX = "turn "
# The writer for the agent's lines that none of its recorded turns has written, such as lines that it has adopted.
_NO_TURN = Writer(("an earlier writer",))


def turn_number(name: str) -> int:
    """Return N for the made-up writer name ``turn N``, and 0 for any other name."""
    number = name.removeprefix(_PREFIX)
    return int(number) if number != name and number.isdecimal() else 0


class TurnSpan(NamedTuple):
    """A file's versions around the chosen turns.

    Attributes:
        found: the file before those turns.
        left: the file after those turns.
        later: the writes since then.
    """

    found: Blob
    left: Blob
    later: Sequence[Write]


class TurnWork(CheckoutChanges):
    """A view of a checkout's uncommitted changes in which only the turns in ``numbers`` count as ``agent``'s.

    Each other turn of the agent appears as a separate writer, called ``turn N``.

    Raises: UsageError, if one of ``numbers`` is not a recorded turn.
    """

    def __init__(self, work: CheckoutChanges, agent: str, numbers: Collection[int]) -> None:
        super().__init__(work.store, work.worktree, work.tree)
        for number in numbers:
            review.find(work.store, agent, number)
        self._ordinary_work = work
        self.agent = agent
        self.numbers = numbers
        self._turns = turns.of(work.store, agent)
        self._times = TurnTimes(work.store, agent)
        self._versions = FileVersions(work.store, work.tree)
        self._known: dict[tuple[str, str, str], Ownership] = {}

    def chosen_entries(self) -> list[Stored]:
        """Return the changes that the chosen turns made in this checkout, oldest first."""
        chosen = (turn for turn in self._turns if turn.number in self.numbers)
        entries = [*review.entries_of(self.store, self.agent, turn.start, turn.end) for turn in chosen]
        return [stored for stored in entries if stored.worktree == self.worktree]

    def replay(self, path: str) -> list[Line] | None:
        """Return a changed text file's lines, attributed to turns, or None if the attribution is unknown.

        The lines have the line endings of the worktree.
        """
        file, entries = self._ordinary_work.file(path), self._uncommitted_entries(path)
        if file is None or not entries:
            return None
        first, writes = self._writes(file, entries)
        lines = None if first is None else self._replayed(file, first, writes)
        # `stored` is set if Git stores other content than the disk has. The replay used Git's LF, so convert back to
        # CRLF.
        if lines is not None and file.state.stored:
            return [line._replace(text=line.text.replace(b"\n", b"\r\n")) for line in lines]
        return lines

    def span_in(self, file: FileWork) -> TurnSpan | None:
        """Return the file's versions before and after the chosen turns.

        Return None if somebody else wrote the file between the turns' writes, has undone or changed what they wrote, or
        owns lines that they brought into the file.
        """
        recorded = self._ordinary_work.file(file.path)
        if recorded is None or not stat.S_ISREG(file.mode) or file.is_filtered or file.origin:
            return None
        chosen = self._of_turn(min(self.numbers))
        entries = [*dropwhile(lambda stored: self._writer(stored) != chosen, self._uncommitted_entries(file.path))]
        if not entries or self._is_overruled(recorded, entries):
            return None
        before, writes = self._writes(file, entries, keeps_moves=True)
        chosen_writes = [*takewhile(lambda write: write.writer == chosen, writes)]
        later = writes[len(chosen_writes) :]
        if before is None or not chosen_writes or any(write.writer == chosen for write in later):
            return None
        after = chosen_writes[-1].result
        if after is None or not stat.S_ISREG(after.mode):
            return None
        if self._brings_others_lines(recorded, before, after):
            return None
        if after.mode == before.mode or not self.records_modes:
            after = after._replace(mode=file.earlier_mode)
        return TurnSpan(before, after, later)

    def _brings_others_lines(self, recorded: FileWork, before: Blob, after: Blob) -> bool:
        """Return true if the turns moved another writer's uncommitted lines here, as by renaming an untracked file."""
        is_agents = written_by(self.agent)
        own, others = set[bytes](), set[bytes]()
        for line in recorded.owned.lines or ():
            if any(map(is_agents, line.added_by)):
                own.add(line_matching.fingerprint(line.text))
            elif line.added_by and line_matching.is_significant(line.text):
                others.add(line_matching.fingerprint(line.text))
        if not others:
            return False
        brought = _fingerprints(after) - _fingerprints(before)
        return not brought.isdisjoint(others - own)

    def _is_overruled(self, recorded: FileWork, entries: Sequence[Stored]) -> bool:
        """Return true if an undo or another writer has removed or changed the agent's lines.

        Only the record of who wrote each line then shows which of the agent's lines remain.
        """
        # `victims` are the writers who lost uncommitted changes through an entry.
        if any(stored.entry.undone or stored.entry.victims for stored in entries):
            return True
        # A doubtful change may be either an agent's or the user's.
        if any(owner.is_doubtful for owner in recorded.owners):
            return True
        for run in recorded.state.ownership.runs or ():
            is_added_and_removed = run.added_by and run.removed_by
            # `corrects` is set where the user has corrected an agent's lines.
            if run.corrects or is_added_and_removed:
                return True
        return False

    def _with_chosen_writers(self, path: str, state: FileState) -> FileState:
        """Override `CheckoutChanges`'s method: return ``state`` with the agent's changes attributed to its turns."""
        key = (path, state.base, state.copy.blob)
        if key not in self._known:
            file = self._ordinary_work.file(path) if any(map(written_by(self.agent), state.ownership.owners)) else None
            self._known[key] = self._by_turn(file) if file else state.ownership
        return replace(state, ownership=self._known[key])

    def _by_turn(self, file: FileWork) -> Ownership:
        """Return the file's ownership, with the agent's changes attributed to its turns.

        If the lines of several turns cannot be told apart, the ownership is of the file as a whole.
        """
        ownership = file.state.ownership
        entries = self._uncommitted_entries(file.path)
        agent_turns = self._turns_among(map(self._writer, entries))
        if not agent_turns or len({*map(self._writer, entries)}) == 1:
            return self._given_to(ownership, next(iter(agent_turns), _NO_TURN))
        first, writes = self._writes(file, entries)
        agent_turns = self._turns_among(write.writer for write in writes) or agent_turns
        if first is not None and (lines := self._replayed(file, first, writes)) is not None:
            is_divided = len(self._turns_among(line_owners.owners(lines)) | agent_turns) > 1
            if is_divided:
                whole = self._given_to(ownership, _last_to_set_mode(first, writes)).whole
                return Ownership.of(Owned(lines, whole))
        agent_turns = self._turns_among(write.writer for write in _not_in_head(file, writes)) or agent_turns
        if len(agent_turns) == 1:
            return self._given_to(ownership, next(iter(agent_turns)))
        # A deleted file belongs only to the turn that deleted it.
        if not file.mode and not self._is_renamed(file) and writes and writes[-1].writer in agent_turns:
            return self._given_to(ownership, writes[-1].writer)
        return Ownership(None, agent_turns | file.others(written_by(self.agent)))

    def _replayed(self, file: FileWork, first: Blob, writes: Sequence[Write]) -> list[Line] | None:
        """Replay ``writes`` on ``first``, and return the lines as changes to the current HEAD.

        Return None if the file cannot be divided by line, a version was not saved, or the replay disagrees with the
        record.
        """
        lines = None if file.divisible_lines is None else file_versions.replayed(first, writes)
        if lines is None:
            return None
        lines = self._with_adopted(file, new_head.rebase(lines, self.lines_in_head(file)))
        return lines if self._agrees(file, lines, self._turns_among(line_owners.owners(lines))) else None

    def _with_adopted(self, file: FileWork, lines: list[Line]) -> list[Line]:
        """Return ``lines`` with adopted changes attributed to `_NO_TURN`.

        If a writer has changes in the replay but none in the record, somebody has taken them over with `adopt`.
        """
        writers = line_owners.owners(line for line in lines if bool(line.added_by) != bool(line.removed_by))
        # `FRESH` is the placeholder for the writer of a change that has not been attributed.
        others = writers - self._turns_among(writers) - line_owners.FRESH
        adopted = {writer for writer in others if not any(map(writer.overlaps, file.state.ownership.owners))}
        if not adopted:
            return lines
        ownership = Ownership.of(Owned(lines)).relabelled(lambda writer: _NO_TURN if writer in adopted else writer)
        return ownership.with_text(line_owners.current(lines)).lines or lines

    def _given_to(self, ownership: Ownership, turn: Writer) -> Ownership:
        """Return ``ownership`` with all of the agent's changes attributed to ``turn``."""
        is_agents = written_by(self.agent)
        return ownership.relabelled(lambda writer: turn if is_agents(writer) else writer)

    def _turns_among(self, writers: Iterable[Writer]) -> Writers:
        """Return the ``writers`` that stand for the agent: its chosen turns, its other turns, and `_NO_TURN`."""
        own = (Writer((self.agent,)), _NO_TURN)
        return frozenset(writer for writer in writers if writer in own or turn_number(writer.name))

    def _is_renamed(self, deleted: FileWork) -> bool:
        origins = (file.renamed_from for file in self._ordinary_work.files())
        return any(origin and origin.file.path == deleted.path for origin in origins)

    def _uncommitted_entries(self, path: str) -> list[Stored]:
        """Return the file's history entries since it last matched HEAD, oldest first.

        Matching HEAD only because the changes were stashed does not count.
        """
        probed, entries = tee(self.store.entries_of(self.worktree, path))
        count = file_versions.since_clean(undo_reversals.with_redos_as_pops(stored.entry for stored in probed))
        latest = [*islice(entries, count)]
        shown = undo_reversals.with_redos_as_pops(stored.entry for stored in latest)
        return [stored._replace(entry=entry) for stored, entry in zip(latest, shown, strict=True)][::-1]

    def _writer(self, stored: Stored | None) -> Writer:
        """Return the writer of a history entry. For the agent's changes, return the writer that stands for the turn."""
        if stored is None or stored.entry.undone:
            return PERSON
        # When a session is rewound to an earlier prompt, the resulting file changes belong to no turn. They are still
        # the agent's, so a commit includes them with the preceding turn.
        is_own_rewind = stored.entry.reason == REWIND and stored.entry.writer.may_be(self.agent)
        if not (is_own_rewind or review.is_by(self.agent, stored.entry)):
            return stored.entry.author
        at = self._times.of(stored.entry)
        for turn in self._turns:
            if turn.start <= at < turn.end:
                return self._of_turn(turn.number)
        return _NO_TURN

    def _of_turn(self, number: int) -> Writer:
        return Writer((self.agent if number in self.numbers else f"{_PREFIX}{number}",))

    def _writes(
        self, file: FileWork, entries: Sequence[Stored], *, keeps_moves: bool = False
    ) -> tuple[Blob | None, list[Write]]:
        """Return the file's version before ``entries``, and the writes that led from there to the current file.

        The contents have the line endings that Git stores.
        """
        versions = self._versions

        def load(version: VersionRef) -> Blob | None:
            blob = versions.load(version)
            if blob and blob.content and file.state.stored:
                return blob._replace(content=blob.content.replace(b"\r\n", b"\n"))
            return blob

        now = VersionRef.of_copy(file.path, file.state.copy)
        # The final step from `now` to `now` is dropped again. It only makes `without_gaps` add a step if the last entry
        # did not leave the file as it is now.
        changes = versions.without_gaps([*map(versions.change, entries), FileStep(now, now)])[:-1]
        first = load(changes[0].before)
        writes = []
        for change in changes:
            entry = change.stored.entry if change.stored else Entry(at=0.0)
            undoes = frozenset(self._of_turn(number) for agent, number in entry.undone_turns if agent == self.agent)
            writes.append(Write(self._writer(change.stored), load(change.after), entry.places, undoes, entry.moved))
        if first is None:
            return None, writes
        final = load(now) if keeps_moves else None
        # Drop the writes that were later taken back. If `final` is given, keep a write that cuts lines which are pasted
        # again.
        return first, file_versions.without_detours(first, writes, final=final)

    def _agrees(self, file: FileWork, lines: Sequence[Line], own: Writers) -> bool:
        """Return true if the replayed turns together have exactly the changes that are recorded as the agent's."""
        recorded = file.state.ownership.with_text(line_owners.current(file.owned.lines or ())).lines or ()
        is_explained = line_owners.owners(lines).isdisjoint(line_owners.FRESH)
        if not is_explained or line_owners.current(lines) != line_owners.current(recorded):
            return False
        in_turns = line_owners.with_only(_without_rejected(lines), own.__contains__)
        return in_turns == line_owners.with_only(_without_rejected(recorded), written_by(self.agent))


def _fingerprints(blob: Blob) -> set[bytes]:
    return set(map(line_matching.fingerprint, line_matching.split(blob.content or b"")))


def _not_in_head(file: FileWork, writes: Sequence[Write]) -> list[Write]:
    """Return the writes after the version that HEAD has.

    After an earlier turn is committed, the file still differs from HEAD. So ``writes`` may begin with writes that are
    already committed.
    """
    later: list[Write] = []
    for write in writes:
        later.append(write)
        result = write.result
        if file.base and result and result.mode == file.earlier_mode and has_content(file.base, result.content):
            later.clear()
    return later


def _without_rejected(lines: Iterable[Line]) -> list[Line]:
    """Return ``lines`` without the uncommitted lines that the user has removed.

    A replay keeps all such lines and the record keeps only some, so a comparison must ignore them.
    """
    return [line for line in lines if not (line.added_by and PERSON in line.removed_by)]


def _last_to_set_mode(first: Blob, writes: Sequence[Write]) -> Writer:
    writer, mode = _NO_TURN, first.mode
    for write in writes:
        if write.result and write.result.mode != mode:
            writer, mode = write.writer, write.result.mode
    return writer
