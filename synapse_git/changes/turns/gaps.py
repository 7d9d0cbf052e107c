"""Find what a commit of some turns would lack, because a later change has moved it or taken it out."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.turns.chosen_turns import TurnWork, turn_number
from synapse_git.changes.turns.file_versions import MISSING, FileVersions, VersionRef
from synapse_git.changes.uncommitted.checkout_work import FileWork, matches, written_by
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.store import Stored
from synapse_git.repo import refs

# So many equal lines in another file are no chance. Fewer count if they are half of what is missing.
_SURELY_MOVED_LINES = 3


class Moved(NamedTuple):
    """What the turns wrote in ``path`` is in ``destination`` now, where it counts as a change of ``movers``."""

    path: str
    destination: str
    movers: Writers


class Gaps(NamedTuple):
    """What a commit of the turns would lack. ``gone``: the files in which nothing of their change is left."""

    moved: list[Moved]
    gone: list[str]


def find(work: TurnWork, pathspecs: Collection[str]) -> Gaps:
    """Find the turns' changes that have left their files. Raises: CheckoutError."""
    search = _Search(work)
    gaps = Gaps([], [])
    for path, entries in sorted(_entries_by_path(work, pathspecs).items()):
        (newest,) = work.store.latest_entries_of(work.worktree, path, limit=1)
        if newest.id == entries[-1].id:
            continue
        moves = list(search.moves(entries))
        gaps.moved.extend(move for move in moves if move.movers)
        if not moves and not newest.entry.undone and search.is_gone(entries):
            gaps.gone.append(path)
    return gaps


def moves_within_files(work: TurnWork, pathspecs: Collection[str], planned: Mapping[str, bytes]) -> list[Moved]:
    """Find the turns' lines that the ``planned`` contents lack, because another turn has cut and pasted them.

    Raises: CheckoutError.
    """
    search = _Search(work)
    moves = []
    for path, entries in sorted(_entries_by_path(work, pathspecs).items()):
        if movers := search.pasting_turns(entries, planned.get(path, b"")):
            moves.append(Moved(path, path, movers))
    return moves


def _entries_by_path(work: TurnWork, pathspecs: Collection[str]) -> dict[str, list[Stored]]:
    by_path: dict[str, list[Stored]] = {}
    for stored in work.chosen_entries():
        if matches(stored.path, pathspecs) and not stored.entry.ignored and not work.is_hidden(stored.path):
            by_path.setdefault(stored.path, []).append(stored)
    return by_path


class _Search:
    """Its methods take the entries that the chosen turns made in one file, oldest first."""

    def __init__(self, work: TurnWork) -> None:
        self._work = work
        self._chosen = written_by(work.agent)
        self._versions = FileVersions(work.store, work.tree, HISTORY_MAX_FILE_BYTES)
        self._head = refs.head(work.tree.git_dir)

    def moves(self, entries: Sequence[Stored]) -> Iterator[Moved]:
        """Where their content is now. A move has no ``movers`` if the commit has the content there."""
        path, last = entries[-1].path, entries[-1].entry
        missing = self._missing_lines(entries)
        is_gone = self.is_gone(entries)
        if not missing and not is_gone:
            return
        for file in self._files:
            if file.path == path or file.state.copy.at < last.at:
                continue
            if is_gone and not file.base and last.after.blob and file.state.copy.blob == last.after.blob:
                yield Moved(path, file.path, file.others(self._chosen))
            elif adders := _adders(file, missing):
                yield Moved(path, file.path, frozenset(one for one in adders if not self._chosen(one)))

    def pasting_turns(self, entries: Sequence[Stored], planned: bytes) -> Writers:
        """The later turns that now own their lines in the same file, where neither ``planned`` nor HEAD has those."""
        work, last = self._work, entries[-1]
        file = work.file(last.path)
        if file is None or not file.others(self._chosen):
            return NOBODY
        # What is typed again after an undo is new work.
        if any(stored.entry.undone for stored in work.store.entries_from(work.worktree, last.path, last.id)):
            return NOBODY
        missing = set(self._added_lines(entries)).difference(self._code(self._committed(last.path)))
        missing.difference_update(map(fingerprint, line_matching.split(planned)))
        return frozenset(adder for adder in _adders(file, missing) if turn_number(adder.name) > min(work.numbers))

    def is_gone(self, entries: Sequence[Stored]) -> bool:
        """Is their change neither in the file nor committed?"""
        path, versions = entries[0].path, self._versions
        file = self._work.file(path)
        if file and any(map(self._chosen, file.owners)):
            return False
        if versions.at_head(entries[-1]) != self._committed(path) or entries[-1].entry.clean:
            return False
        return not versions.is_same(versions.change(entries[0]).before, versions.change(entries[-1]).after)

    def _missing_lines(self, entries: Sequence[Stored]) -> set[bytes]:
        """The fingerprints of the lines that they added, and that neither the file nor HEAD's version has as often."""
        path = entries[0].path
        present = self._code(self._committed(path))
        if file := self._work.file(path):
            present |= self._code(VersionRef.of_copy(path, file.state.copy))
        left = self._code(self._versions.change(entries[-1]).after)
        return set(self._added_lines(entries) & (left - present))

    def _added_lines(self, entries: Sequence[Stored]) -> Counter[bytes]:
        added = Counter[bytes]()
        for change in map(self._versions.change, entries):
            added.update(self._code(change.after))
            added.subtract(self._code(change.before))
        return +added

    def _committed(self, path: str) -> VersionRef:
        return VersionRef.of_git(path, self._work.tree.objects.entry(self._head, path))

    def _code(self, version: VersionRef) -> Counter[bytes]:
        lines = line_matching.split((self._versions.load(version) or MISSING).content or b"")
        return Counter(map(fingerprint, filter(is_significant, lines)))

    @cached_property
    def _files(self) -> list[FileWork]:
        return self._work.files()


def _adders(file: FileWork, missing: Collection[bytes]) -> Writers:
    """Who has added the ``missing`` lines to this file. Nobody, if it has too few of them."""
    adders, found = NOBODY, set()
    for line in file.owned.lines or ():
        if line.added_by and (text := fingerprint(line.text)) in missing:
            adders |= line.added_by
            found.add(text)
    is_move = len(found) >= _SURELY_MOVED_LINES or 2 * len(found) >= len(missing)
    return adders if is_move else NOBODY
