"""Update and store the line owners at both ends of the moves that `block_moves` finds.

When Ben cuts a block with Ana's uncommitted changes and pastes it elsewhere, those changes must stay hers. Ben is
called the "mover". A file is a list of `Line`, which also has the lines that were removed. `FRESH` marks a line that
has just changed and has no writer yet.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from itertools import chain, takewhile

from msgspec.structs import replace

from synapse_git.history.lines import equal_blocks
from synapse_git.history.lines.carried_removals import Removal
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import FRESH, Line, Undone, is_changed
from synapse_git.history.lines.writers import NOBODY, Writer, Writers
from synapse_git.history.recording.drafts import Draft, recorded_content
from synapse_git.history.storage import file_owners
from synapse_git.history.storage.file_owners import Owned, Ownership
from synapse_git.history.storage.store import Store


@dataclass(slots=True)
class _EditedFile:
    """A file's lines with their owners, while they are being updated.

    Insertions and deletions are collected separately until `result`, so that indexes into ``lines`` stay valid.

    Attributes:
        in_head: the indexes of HEAD's lines.
        rewritten: the indexes of the uncommitted lines that are marked as removed, by their text.
    """

    lines: list[Line]
    in_head: list[int] = field(default_factory=list)
    rewritten: dict[bytes, list[int]] = field(default_factory=dict)
    inserted_above: defaultdict[int, list[Line]] = field(default_factory=lambda: defaultdict(list))
    deleted: set[int] = field(default_factory=set)

    def __post_init__(self) -> None:
        for index, line in enumerate(self.lines):
            if not line.added_by:
                self.in_head.append(index)
            elif line.removed_by:
                self.rewritten.setdefault(line.text, []).append(index)

    def delete_rewritten(self, text: bytes, removers: Writers) -> bool:
        """Delete the record that ``removers`` have removed an uncommitted line. Return true if there was one."""
        for index in self.rewritten.get(text, ()):
            if index not in self.deleted and overlap(self.lines[index].removed_by, removers):
                self.deleted.add(index)
                return True
        return False

    def has_removal(self, text: bytes, index: int) -> bool:
        """Return true if ``text`` is among the removed lines directly above or below ``index``."""
        for indexes in (range(index - 1, -1, -1), range(index, len(self.lines))):
            for near in indexes:
                if not self.lines[near].removed_by:
                    break
                if self.lines[near].text == text:
                    return True
        return False

    def has_removed_from_head(self, text: bytes, index: int) -> bool:
        """Return true if ``text`` is among the removed lines of HEAD anywhere in the hunk at ``index``."""
        above = takewhile(is_changed, reversed(self.lines[:index]))
        below = takewhile(is_changed, self.lines[index:])
        return any(near.text == text and not near.added_by for near in chain(above, below))

    def result(self) -> list[Line]:
        lines: list[Line] = []
        for index, line in enumerate(self.lines):
            lines += self.inserted_above.get(index, ())
            if index not in self.deleted:
                lines.append(line)
        return lines + self.inserted_above[len(self.lines)]


class MovedOwners:
    """The changes of line owners that moves cause in one run of the recorder over a worktree.

    ``drafts`` are the files that changed in that run. Their new lines are still marked `FRESH` here.
    """

    def __init__(self, store: Store, worktree: int, drafts: Iterable[Draft]) -> None:
        self._store = store
        self._worktree = worktree
        self._drafts = {draft.path: draft for draft in drafts}
        self._file = cache(self._load)
        self._changed: set[str] = set()
        # How many lines `paste` has placed, by their owners and their fingerprint (the text without layout).
        self._placed = Counter[tuple[Writers, bytes]]()

    def lines(self, path: str) -> Sequence[Line]:
        """Return a file's lines with their owners, or none if the file is unchanged, deleted or not text."""
        return self._file(path).lines

    def paste(self, path: str, index: int, original: Line, writers: Writers | None) -> None:
        """Record that the line at ``index`` is a pasted copy of ``original``.

        ``writers`` become its owners. If that is None, the line is the mover's.
        """
        lines = self._file(path).lines
        line = lines[index]
        if writers:
            line = line._replace(added_by=_settled(writers), corrects=original.corrects)
        # The user ran `mv b.py a.py`, and Ben has moved a.py aside and back. The lines from b.py are committed, but in
        # a.py they are the user's change. They stay `FRESH`, so that `save` gives them back.
        elif line.added_by == FRESH and not self._drafts[path].moved_back:
            line = line._replace(added_by=frozenset({self._drafts[path].cause.writer}))
        # A "touch-up" records another writer's rename or reformatting of the line.
        if original.touch_up and line.text == original.text:
            line = line._replace(touch_up=original.touch_up)
        lines[index] = line
        self._placed[_settled(original.added_by), fingerprint(line.text)] += 1
        self._changed.add(path)

    def forget_cut(self, path: str, original: Line, mover: Writer) -> None:
        """Delete the record that ``mover`` has removed ``original`` from ``path``.

        A cut by an edit tool is recorded as a rewrite of the line. Undoing that rewrite would restore the line,
        although its pasted copy exists too.
        """
        if self._file(path).delete_rewritten(original.text, FRESH | {mover}):
            self._changed.add(path)

    def take_over_move(self, path: str, cut: Mapping[int, Line], mover: Writer) -> set[int]:
        """Make ``mover`` the remover of committed code that another writer had only moved within ``path``.

        Say Ana moves a committed function within a.py, and Ben then moves it to b.py. If the function stayed Ana's
        change, her commit would take it to b.py.

        ``cut`` has the cut lines by their index in the block. Return the indexes of those that are such code.
        """
        file = self._file(path)
        taken = set()
        for adders in {line.added_by for line in cut.values()}:
            if not adders or any(map(mover.overlaps, adders)):
                continue
            rows = [row for row, line in cut.items() if line.added_by == adders]
            removed = [index for index in file.in_head if overlap(file.lines[index].removed_by, adders)]
            old_texts = [file.lines[index].text for index in removed]
            # ``first_text`` is the line as it was added, before anybody reformatted it or renamed something in it.
            new_texts = [cut[row].first_text for row in rows]
            pairs = equal_blocks.pair_lines([old_texts], [new_texts])
            if any(old_texts[old.row] != new_texts[new.row] for old, new in pairs.items()):
                # The other writer has also reformatted the code, so it stays that writer's change.
                continue
            for old, new in pairs.items():
                index = removed[old.row]
                file.lines[index] = file.lines[index]._replace(removed_by=frozenset({mover}))
                taken.add(rows[new.row])
                self._changed.add(path)
        return taken

    def carry(self, source: str, removal: Removal, mover: Writer, *, to: tuple[str, int], text: bytes) -> None:
        """Move the record of a removed line from the file ``source`` to the new place of its block.

        Args:
            to: the new path, and the index of the line above which the removed line belongs.
            text: the line's text at the new place.
        """
        path, below = to
        destination, line = self._file(path), removal.line
        # The record is already there if the whole file has moved, or if the block is back at its old place.
        if destination.has_removal(text, below):
            return
        # If a file has its name back, the record need not be adjacent: `-a -b +A +B` was cut as `-a +A -b +B`.
        if destination.in_head and not self.lines(source) and destination.has_removed_from_head(text, below):
            return
        # If the whole file was moved and reindented, the record has come along with its old indentation. Replace it.
        if not self.lines(source):
            destination.delete_rewritten(line.text, line.removed_by)
        if self._take_out(self._file(source), removal, mover):
            adders = _settled(line.added_by) or frozenset({mover})
            carried = line._replace(text=text, added_by=adders, removed_by=_settled(line.removed_by))
            destination.inserted_above[below].append(carried)
            self._changed.update((source, path))

    def _take_out(self, source: _EditedFile, removal: Removal, mover: Writer) -> bool:
        """Record that a removed line has left ``source``.

        Return false if the removal was committed or undone meanwhile.
        """
        removed = removal.line
        # The source has no lines with owners, for example because it is deleted. There is no record to update.
        if not source.lines:
            return True
        if removed.added_by:
            return source.delete_rewritten(removed.text, removed.removed_by)
        # The removed line is from HEAD, and ``head_row`` is its index among HEAD's lines.
        if removal.head_row >= len(source.in_head):
            return False
        index = source.in_head[removal.head_row]
        line = source.lines[index]
        if line.text != removed.text or not overlap(line.removed_by, removed.removed_by):
            return False
        # Add the mover to the removers: a commit by either writer takes the line away from its old place.
        source.lines[index] = line._replace(removed_by=line.removed_by | {mover})
        return True

    def save(self) -> None:
        """Store the changed owners. Call this in the recorder's transaction, after the files are stored."""
        returned = {path: self._unplaced(draft.returned) for path, draft in self._drafts.items() if self._placed}
        self._changed.update(path for path, hunks in returned.items() if hunks != self._drafts[path].returned)
        for path in self._changed:
            state = self._store.file(self._worktree, path)
            if state is None or not self.lines(path):
                continue
            owned = Owned(self._file(path).result(), state.ownership.whole)
            if draft := self._drafts.get(path):
                owned = file_owners.assign_fresh(
                    owned, frozenset({draft.cause.writer}), returned.get(path, draft.returned)
                )
            # The move has emptied a new file, so no line has an owner. Give the file as a whole to the lines' removers.
            if not owned.owners:
                removers = NOBODY.union(*(run.removed_by for run in state.ownership.runs or ()))
                owned = owned._replace(whole=removers)
            self._store.put_file(self._worktree, path, replace(state, ownership=Ownership.of(owned)))

    def _unplaced(self, returned: Sequence[Undone]) -> list[Undone]:
        """Return ``returned`` without the lines that `paste` has placed. Only the rest must be found by their text."""
        placed = self._placed.copy() if returned else Counter()
        hunks = []
        for hunk in returned:
            owners = _settled(hunk.owners)
            unplaced = []
            for line_fingerprint in hunk.added:
                if placed[owners, line_fingerprint]:
                    placed[owners, line_fingerprint] -= 1
                else:
                    unplaced.append(line_fingerprint)
            hunks.append(replace(hunk, added=tuple(unplaced)))
        return hunks

    def _load(self, path: str) -> _EditedFile:
        return _EditedFile(list(self._read(path) or ()))

    def _read(self, path: str) -> list[Line] | None:
        state = self._store.file(self._worktree, path)
        if state is None:
            return None
        if path in self._drafts:
            return self._drafts[path].owned.lines
        return state.ownership.with_text(recorded_content(state, self._store.blobs).texts).lines


def _settled(writers: Writers) -> Writers:
    """Return ``writers`` without the mark that their tool calls are still open (`Writer.seen`).

    When a call ends, that mark is cleared in the recorded files, but not in cut blocks that wait to be pasted.
    """
    return frozenset(replace(writer, seen=0.0) for writer in writers)
