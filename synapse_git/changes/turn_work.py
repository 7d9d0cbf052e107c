"""A checkout's work in which only some turns of an agent count as that agent's, so that they can be committed alone."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from msgspec.structs import replace

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.changes import file_versions, turn_review
from synapse_git.changes.file_versions import Change, FileVersions, Version, Write
from synapse_git.changes.work import FileWork, Work, by
from synapse_git.history.lines import line_owners, new_head
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import PERSON, Writer, Writers
from synapse_git.history.storage import turns
from synapse_git.history.storage.file_owners import Owned, Ownership
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import Stored

_PREFIX = "turn "
# The agent's lines that none of its recorded turns has written, such as adopted ones.
_NO_TURN = Writer(("no turn",))


def turn_number(name: str) -> int:
    """The turn that a writer of a `TurnWork` stands for; 0 for any other writer."""
    number = name.removeprefix(_PREFIX)
    return int(number) if number != name and number.isdecimal() else 0


class TurnWork(Work):
    """Each other turn of ``agent`` is a writer of its own, called ``turn N``. Nothing is stored.

    Line owners have no times, so a file that several turns have written is replayed from its entries.
    Raises: UsageError, for one of ``numbers`` that is not on record.
    """

    def __init__(self, work: Work, agent: str, numbers: Collection[int]) -> None:
        super().__init__(work.store, work.worktree, work.tree)
        for number in numbers:
            turn_review.find(work.store, agent, number)
        self._whole = work
        self._agent = agent
        self._numbers = numbers
        self._turns = turns.of(work.store, agent)
        self._versions = FileVersions(work.store, work.tree)
        self._known: dict[tuple[str, str, str], Ownership] = {}

    def _relabelled(self, path: str, state: FileState) -> FileState:
        key = (path, state.base, state.copy.blob)
        if key not in self._known:
            file = self._whole.file(path) if any(map(by(self._agent), state.ownership.owners)) else None
            self._known[key] = self._by_turn(file) if file else state.ownership
        return replace(state, ownership=self._known[key])

    def _by_turn(self, file: FileWork) -> Ownership:
        entries = self._uncommitted_entries(file.path)
        own = frozenset(self._writer(stored) for stored in entries if turn_review.is_by(self._agent, stored.entry))
        chosen = Writer((self._agent,))
        if own == {chosen}:
            return file.state.ownership
        if chosen not in own:
            latest = max(own, key=lambda writer: turn_number(writer.name), default=_NO_TURN)
            return file.state.ownership.relabelled(lambda writer: latest if by(self._agent)(writer) else writer)
        lines = self._replayed(file, entries)
        if lines is None or not self._agrees(file, lines, own):
            raise CheckoutError(
                f"several turns have written {repo_paths.show(file.path)}, and it cannot be divided between them. "
                f"Nothing was committed. Give --turn for each of them: synapse-git turns {texts.shell(self._agent)}"
            )
        return Ownership.of(Owned(lines, file.state.ownership.whole))

    def _uncommitted_entries(self, path: str) -> list[Stored]:
        """Oldest first, since the file was last as in HEAD. The time in a stash does not count as that."""
        entries: list[Stored] = []
        for stored in self.store.entries_of(self.worktree, path):
            if entries and entries[-1].entry.is_from_head and not stored.entry.stashed:
                break
            entries.append(stored)
        return entries[::-1]

    def _writer(self, stored: Stored | None) -> Writer:
        if stored is None or stored.entry.undone:
            return PERSON
        if not turn_review.is_by(self._agent, stored.entry):
            return stored.entry.writer
        for turn in self._turns:
            if turn.start <= stored.entry.at < turn.end:
                return Writer((self._agent if turn.number in self._numbers else f"{_PREFIX}{turn.number}",))
        return _NO_TURN

    def _replayed(self, file: FileWork, entries: Sequence[Stored]) -> list[Line] | None:
        """Against the present HEAD. None for a file that is one piece, or if a version was not kept."""
        versions = self._versions
        now = Version.of_copy(file.path, file.state.copy)
        changes = versions.without_gaps([*map(versions.change, entries), Change(now, now)])[:-1]
        first = versions.load(changes[0].before)
        if first is None or file.divisible_lines is None:
            return None
        writes = []
        for change in changes:
            places = change.stored.entry.places if change.stored else ()
            writes.append(Write(self._writer(change.stored), versions.load(change.after), places))
        lines = file_versions.replayed(first, file_versions.without_detours(first, writes))
        return None if lines is None else new_head.rebase(lines, self.lines_in_head(file))

    def _agrees(self, file: FileWork, lines: Sequence[Line], own: Writers) -> bool:
        """Do the turns together have the very changes that are on record as the agent's?"""
        recorded = file.state.ownership.with_text(line_owners.current(file.owned.lines or ())).lines or ()
        is_explained = line_owners.owners(lines).isdisjoint(line_owners.FRESH)
        if not is_explained or line_owners.current(lines) != line_owners.current(recorded):
            return False
        return line_owners.with_only(lines, own.__contains__) == line_owners.with_only(recorded, by(self._agent))
