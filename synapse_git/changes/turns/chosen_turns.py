"""A checkout's work in which only some turns of an agent count as that agent's, so that they can be committed alone."""

from __future__ import annotations

import stat
from collections.abc import Collection, Iterable, Sequence
from itertools import dropwhile, islice, takewhile, tee
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.changes.turns import file_versions, review, undo_reversals
from synapse_git.changes.turns.file_versions import FileStep, FileVersions, VersionRef, Write
from synapse_git.changes.uncommitted.checkout_work import Blob, FileWork, Work, written_by
from synapse_git.history.lines import line_matching, line_owners, new_head
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import PERSON, Writer, Writers
from synapse_git.history.recording.checkout.reading import has_content
from synapse_git.history.recording.losses.rewinds import REWIND
from synapse_git.history.storage import turns
from synapse_git.history.storage.file_owners import Owned, Ownership
from synapse_git.history.storage.records import Entry, FileState
from synapse_git.history.storage.store import Stored

_PREFIX = "turn "
# The agent's lines that none of its recorded turns has written, such as adopted ones.
_NO_TURN = Writer(("an earlier writer",))


def turn_number(name: str) -> int:
    """The turn that a writer of a `TurnWork` stands for; 0 for any other writer."""
    number = name.removeprefix(_PREFIX)
    return int(number) if number != name and number.isdecimal() else 0


class TurnSpan(NamedTuple):
    """A file as some turns found it and left it, and the writes since."""

    found: Blob
    left: Blob
    later: Sequence[Write]


class TurnWork(Work):
    """A view of the work in which each other turn of ``agent`` is a writer of its own, called ``turn N``.

    Line owners have no times, so a file that several turns have written is replayed from its entries.
    Raises: UsageError, for one of ``numbers`` that is not on record.
    """

    def __init__(self, work: Work, agent: str, numbers: Collection[int]) -> None:
        super().__init__(work.store, work.worktree, work.tree)
        for number in numbers:
            review.find(work.store, agent, number)
        self._whole = work
        self.agent = agent
        self.numbers = numbers
        self._turns = turns.of(work.store, agent)
        self._versions = FileVersions(work.store, work.tree)
        self._known: dict[tuple[str, str, str], Ownership] = {}

    def chosen_entries(self) -> list[Stored]:
        """The changes that the chosen turns made in this checkout, oldest first."""
        entries = []
        for turn in self._turns:
            if turn.number in self.numbers:
                entries += review.entries_of(self.store, self.agent, turn.start, turn.end)
        return [stored for stored in entries if stored.worktree == self.worktree]

    def replay(self, path: str) -> list[Line] | None:
        """The lines of a changed text file by turn, with the worktree's line ends. None if they are unknown."""
        file, entries = self._whole.file(path), self._uncommitted_entries(path)
        if file is None or not entries:
            return None
        first, writes = self._writes(file, entries)
        lines = None if first is None else self._replayed(file, first, writes)
        if lines is not None and file.state.stored:
            return [line._replace(text=line.text.replace(b"\n", b"\r\n")) for line in lines]
        return lines

    def span_in(self, file: FileWork) -> TurnSpan | None:
        """The file before and after the chosen turns.

        None if somebody else wrote it between their writes, has overruled those, or owns lines that they brought.
        """
        recorded = self._whole.file(file.path)
        if recorded is None or not stat.S_ISREG(file.mode) or file.is_filtered or file.origin:
            return None
        chosen = self._of_turn(min(self.numbers))
        entries = [*dropwhile(lambda stored: self._writer(stored) != chosen, self._uncommitted_entries(file.path))]
        if not entries or self._is_overruled(recorded, entries):
            return None
        found, writes = self._writes(file, entries, keeps_moves=True)
        own = [*takewhile(lambda write: write.writer == chosen, writes)]
        later = writes[len(own) :]
        if found is None or not own or any(write.writer == chosen for write in later):
            return None
        left = own[-1].result
        if left is None or not stat.S_ISREG(left.mode):
            return None
        if self._brings_others_lines(recorded, found, left):
            return None
        if left.mode == found.mode or not self.records_modes:
            left = left._replace(mode=file.earlier_mode)
        return TurnSpan(found, left, later)

    def _brings_others_lines(self, recorded: FileWork, found: Blob, left: Blob) -> bool:
        """Have the turns moved another writer's uncommitted lines here, as by renaming an untracked file?"""
        is_agents = written_by(self.agent)
        own, others = set[bytes](), set[bytes]()
        for line in recorded.owned.lines or ():
            if any(map(is_agents, line.added_by)):
                own.add(line_matching.fingerprint(line.text))
            elif line.added_by and line_matching.is_significant(line.text):
                others.add(line_matching.fingerprint(line.text))
        if not others:
            return False
        brought = _fingerprints(left) - _fingerprints(found)
        return not brought.isdisjoint(others - own)

    def _is_overruled(self, recorded: FileWork, entries: Sequence[Stored]) -> bool:
        """Has an undo or another writer taken back or changed the agent's lines? The line owners know what is left."""
        if any(stored.entry.undone or stored.entry.victims for stored in entries):
            return True
        if any(owner.is_doubtful for owner in recorded.owners):
            return True
        for run in recorded.state.ownership.runs or ():
            is_added_and_removed = run.added_by and run.removed_by
            if run.corrects or is_added_and_removed:
                return True
        return False

    def _relabelled(self, path: str, state: FileState) -> FileState:
        key = (path, state.base, state.copy.blob)
        if key not in self._known:
            file = self._whole.file(path) if any(map(written_by(self.agent), state.ownership.owners)) else None
            self._known[key] = self._by_turn(file) if file else state.ownership
        return replace(state, ownership=self._known[key])

    def _by_turn(self, file: FileWork) -> Ownership:
        """A file of several turns is one piece if their lines cannot be told apart."""
        ownership = file.state.ownership
        entries = self._uncommitted_entries(file.path)
        own = self._turns_among(map(self._writer, entries))
        if not own or len({*map(self._writer, entries)}) == 1:
            return self._given_to(ownership, next(iter(own), _NO_TURN))
        first, writes = self._writes(file, entries)
        own = self._turns_among(write.writer for write in writes) or own
        if first is not None and (lines := self._replayed(file, first, writes)) is not None:
            is_divided = len(self._turns_among(line_owners.owners(lines)) | own) > 1
            if is_divided:
                whole = self._given_to(ownership, _last_to_set_mode(first, writes)).whole
                return Ownership.of(Owned(lines, whole))
        own = self._turns_among(write.writer for write in _not_in_head(file, writes)) or own
        if len(own) == 1:
            return self._given_to(ownership, next(iter(own)))
        if not file.mode and not self._is_renamed(file) and writes and writes[-1].writer in own:
            return self._given_to(ownership, writes[-1].writer)  # a deletion is its writer's alone
        return Ownership(None, own | file.others(written_by(self.agent)))

    def _replayed(self, file: FileWork, first: Blob, writes: Sequence[Write]) -> list[Line] | None:
        """Against the present HEAD. None for a file that is one piece, or if a version was not kept."""
        lines = None if file.divisible_lines is None else file_versions.replayed(first, writes)
        if lines is None:
            return None
        lines = self._with_adopted(file, new_head.rebase(lines, self.lines_in_head(file)))
        return lines if self._agrees(file, lines, self._turns_among(line_owners.owners(lines))) else None

    def _with_adopted(self, file: FileWork, lines: list[Line]) -> list[Line]:
        """Who has changes in the replay and none on record has lost them to an adopter."""
        writers = line_owners.owners(line for line in lines if bool(line.added_by) != bool(line.removed_by))
        others = writers - self._turns_among(writers) - line_owners.FRESH
        adopted = {writer for writer in others if not any(map(writer.overlaps, file.state.ownership.owners))}
        if not adopted:
            return lines
        ownership = Ownership.of(Owned(lines)).relabelled(lambda writer: _NO_TURN if writer in adopted else writer)
        return ownership.with_text(line_owners.current(lines)).lines or lines

    def _given_to(self, ownership: Ownership, turn: Writer) -> Ownership:
        is_agents = written_by(self.agent)
        return ownership.relabelled(lambda writer: turn if is_agents(writer) else writer)

    def _turns_among(self, writers: Iterable[Writer]) -> Writers:
        """Those that stand for the agent."""
        own = (Writer((self.agent,)), _NO_TURN)
        return frozenset(writer for writer in writers if writer in own or turn_number(writer.name))

    def _is_renamed(self, deleted: FileWork) -> bool:
        origins = (file.renamed_from for file in self._whole.files())
        return any(origin and origin.file.path == deleted.path for origin in origins)

    def _uncommitted_entries(self, path: str) -> list[Stored]:
        """Oldest first, since the file was last as in HEAD. The time in a stash does not count as that."""
        probed, entries = tee(self.store.entries_of(self.worktree, path))
        count = file_versions.since_clean(undo_reversals.with_redos_as_pops(stored.entry for stored in probed))
        latest = [*islice(entries, count)]
        shown = undo_reversals.with_redos_as_pops(stored.entry for stored in latest)
        return [stored._replace(entry=entry) for stored, entry in zip(latest, shown, strict=True)][::-1]

    def _writer(self, stored: Stored | None) -> Writer:
        if stored is None or stored.entry.undone:
            return PERSON
        # A rewind is in no turn, but its changes are the agent's, so a commit takes them with the turn before it.
        is_own_rewind = stored.entry.reason == REWIND and stored.entry.writer.may_be(self.agent)
        if not (is_own_rewind or review.is_by(self.agent, stored.entry)):
            return stored.entry.author
        for turn in self._turns:
            if turn.start <= stored.entry.at < turn.end:
                return self._of_turn(turn.number)
        return _NO_TURN

    def _of_turn(self, number: int) -> Writer:
        return Writer((self.agent if number in self.numbers else f"{_PREFIX}{number}",))

    def _writes(
        self, file: FileWork, entries: Sequence[Stored], *, keeps_moves: bool = False
    ) -> tuple[Blob | None, list[Write]]:
        """The version before ``entries``, and the writes that have led from it to the file, with Git's line ends."""
        versions = self._versions

        def load(version: VersionRef) -> Blob | None:
            blob = versions.load(version)
            if blob and blob.content and file.state.stored:
                return blob._replace(content=blob.content.replace(b"\r\n", b"\n"))
            return blob

        now = VersionRef.of_copy(file.path, file.state.copy)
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
        return first, file_versions.without_detours(first, writes, final=final)

    def _agrees(self, file: FileWork, lines: Sequence[Line], own: Writers) -> bool:
        """Do the turns together have the very changes that are on record as the agent's?"""
        recorded = file.state.ownership.with_text(line_owners.current(file.owned.lines or ())).lines or ()
        is_explained = line_owners.owners(lines).isdisjoint(line_owners.FRESH)
        if not is_explained or line_owners.current(lines) != line_owners.current(recorded):
            return False
        in_turns = line_owners.with_only(_without_rejected(lines), own.__contains__)
        return in_turns == line_owners.with_only(_without_rejected(recorded), written_by(self.agent))


def _fingerprints(blob: Blob) -> set[bytes]:
    return set(map(line_matching.fingerprint, line_matching.split(blob.content or b"")))


def _not_in_head(file: FileWork, writes: Sequence[Write]) -> list[Write]:
    """The writes after the version that HEAD has. The commit of an earlier turn leaves the file changed."""
    later: list[Write] = []
    for write in writes:
        later.append(write)
        result = write.result
        if file.base and result and result.mode == file.earlier_mode and has_content(file.base, result.content):
            later.clear()
    return later


def _without_rejected(lines: Iterable[Line]) -> list[Line]:
    """Leave out the uncommitted lines that the person has removed. A replay keeps all, and the record only some."""
    return [line for line in lines if not (line.added_by and PERSON in line.removed_by)]


def _last_to_set_mode(first: Blob, writes: Sequence[Write]) -> Writer:
    writer, mode = _NO_TURN, first.mode
    for write in writes:
        if write.result and write.result.mode != mode:
            writer, mode = write.writer, write.result.mode
    return writer
