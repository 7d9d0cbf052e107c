"""Find what a commit of selected turns would lack, because a later change has moved or removed their lines.

A "turn" is all that an agent does for one prompt. Say turn 1 adds a function to a.py, and turn 2 moves it to b.py. The
function now counts as a change of turn 2, so a commit of turn 1 alone would not contain it. Start at `find`.

An "entry" is the edit history's record of one change to one file. A line's "fingerprint" is its text without what a
formatter changes.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.turns.chosen_turns import TurnWork, turn_number
from synapse_git.changes.turns.file_versions import MISSING, FileVersions, VersionRef
from synapse_git.changes.uncommitted.checkout_work import FileWork, matches, written_by
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.store import Stored
from synapse_git.repo import refs

# If another file has gained this many of the missing lines, they were moved there. Fewer lines count as a move only if
# they are at least half of the missing lines.
_SURELY_MOVED_LINES = 3


class Moved(NamedTuple):
    """Lines that the selected turns wrote in ``path``, and that ``movers`` have since moved to ``destination``.

    The lines now count as a change of the movers.
    """

    path: str
    destination: str
    movers: Writers


class Gaps(NamedTuple):
    """What a commit of the selected turns would lack.

    ``gone`` lists the files in which nothing is left of those turns' changes.
    """

    moved: list[Moved]
    gone: list[str]


def find(work: TurnWork, pathspecs: Collection[str]) -> Gaps:
    """Find the selected turns' changes that are no longer in their files. Raises: CheckoutError."""
    search = _Search(work)
    gaps = Gaps([], [])
    for path, entries in sorted(_entries_by_path(work, pathspecs).items()):
        (newest,) = work.store.latest_entries_of(work.worktree, path, limit=1)
        # Nothing has changed the file since the selected turns did.
        if newest.id == entries[-1].id:
            continue
        moves = list(search.moves(entries))
        gaps.moved.extend(move for move in moves if move.movers)
        if not moves and not newest.entry.undone and search.is_gone(entries):
            gaps.gone.append(path)
    return gaps


def moves_within_files(work: TurnWork, pathspecs: Collection[str], planned: Mapping[str, bytes]) -> list[Moved]:
    """Find the selected turns' lines that a commit would lack, because another turn moved them within their file.

    ``planned`` has the content that the commit would have, by path.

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
    """A search for the lines that the selected turns wrote.

    In each method, ``entries`` are the changes that those turns made to one file, oldest first.
    """

    def __init__(self, work: TurnWork) -> None:
        self._work = work
        self._chosen = written_by(work.agent)
        self._versions = FileVersions(work.store, work.tree, HISTORY_MAX_FILE_BYTES)
        self._head = refs.head(work.tree.git_dir)

    def moves(self, entries: Sequence[Stored]) -> Iterator[Moved]:
        """Yield each other file to which the content of these changes has moved.

        A move has no ``movers`` if the selected turns made it themselves, so that the commit includes the destination.
        """
        path, last = entries[-1].path, entries[-1].entry
        missing = self._missing_lines(entries)
        is_gone = self.is_gone(entries)
        if not missing and not is_gone:
            return
        for file in self._files:
            # A destination must be another file that got its content no earlier than the turns' last change.
            if file.path == path or file.state.copy.at < last.at:
                continue
            if is_gone and not file.base and last.after.blob and file.state.copy.blob == last.after.blob:
                # A new file has exactly the content that the turns left, so their file was renamed.
                yield Moved(path, file.path, file.others(self._chosen))
            elif adders := _adders(file, missing):
                yield Moved(path, file.path, frozenset(adder for adder in adders if not self._chosen(adder)))

    def pasting_turns(self, entries: Sequence[Stored], planned: bytes) -> Writers:
        """Return the later turns that have cut and pasted these changes' lines within the file.

        Only lines that are in neither ``planned`` nor HEAD count.
        """
        work, last = self._work, entries[-1]
        file = work.file(last.path)
        if file is None or not file.others(self._chosen):
            return NOBODY
        # Lines that are written again after an undo are new work, and not a move.
        if any(stored.entry.undone for stored in work.store.entries_from(work.worktree, last.path, last.id)):
            return NOBODY
        missing = set(self._added_lines(entries)).difference(self._fingerprint_counts(self._committed(last.path)))
        missing.difference_update(map(fingerprint, line_matching.split(planned)))
        return frozenset(adder for adder in _adders(file, missing) if turn_number(adder.name) > min(work.numbers))

    def is_gone(self, entries: Sequence[Stored]) -> bool:
        """Return true if these changes are neither in the file nor committed."""
        path, versions = entries[0].path, self._versions
        file = self._work.file(path)
        if file and any(map(self._chosen, file.owners)):
            return False
        # If HEAD's version has changed since, the changes may be committed. If the last change left the file equal to
        # HEAD (`clean`), nothing was left to lose.
        if versions.at_head(entries[-1]) != self._committed(path) or entries[-1].entry.clean:
            return False
        return not versions.is_same(versions.change(entries[0]).before, versions.change(entries[-1]).after)

    def _missing_lines(self, entries: Sequence[Stored]) -> set[bytes]:
        """Return the fingerprints of the lines that these changes added, and that have since left the file.

        A line has left if both the present file and HEAD's version have it less often than the last of these changes
        did.
        """
        path = entries[0].path
        present = self._fingerprint_counts(self._committed(path))
        if file := self._work.file(path):
            present |= self._fingerprint_counts(VersionRef.of_copy(path, file.state.copy))
        after_last_change = self._fingerprint_counts(self._versions.change(entries[-1]).after)
        return set(self._added_lines(entries) & (after_last_change - present))

    def _added_lines(self, entries: Sequence[Stored]) -> Counter[bytes]:
        added = Counter[bytes]()
        for change in map(self._versions.change, entries):
            added.update(self._fingerprint_counts(change.after))
            added.subtract(self._fingerprint_counts(change.before))
        return +added

    def _committed(self, path: str) -> VersionRef:
        return VersionRef.of_git(path, self._work.tree.objects.entry(self._head, path))

    def _fingerprint_counts(self, version: VersionRef) -> Counter[bytes]:
        lines = line_matching.split((self._versions.load(version) or MISSING).content or b"")
        return line_matching.count_code(lines)

    @cached_property
    def _files(self) -> list[FileWork]:
        return self._work.files()


def _adders(file: FileWork, missing: Collection[bytes]) -> Writers:
    """Return the writers who added the ``missing`` lines to this file, or nobody if it has too few for a move."""
    adders, matched = NOBODY, set()
    for line in file.owned.lines or ():
        if line.added_by and (text := fingerprint(line.text)) in missing:
            adders |= line.added_by
            matched.add(text)
    is_move = len(matched) >= _SURELY_MOVED_LINES or 2 * len(matched) >= len(missing)
    return adders if is_move else NOBODY
