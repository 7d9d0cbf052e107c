"""Change the line owners at both ends of the moves that `block_moves` finds, and store them."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from msgspec.structs import replace

from synapse_git.history.lines import equal_blocks
from synapse_git.history.lines.carried_removals import Removal
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import FRESH, Line, Undone
from synapse_git.history.lines.writers import NOBODY, Writer, Writers
from synapse_git.history.recording.drafts import Draft, recorded_content
from synapse_git.history.storage import file_owners
from synapse_git.history.storage.file_owners import Owned, Ownership
from synapse_git.history.storage.store import Store


@dataclass(slots=True)
class _EditedFile:
    """A file's line owners. Insertions and deletions are kept apart until the end, so that indexes stay valid.

    ``in_head``: the indexes of HEAD's lines. ``rewritten``: by text, those of the uncommitted lines that are removed.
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
        """Delete the record that ``removers`` have removed an uncommitted line. Returns whether there was one."""
        for index in self.rewritten.get(text, ()):
            if index not in self.deleted and overlap(self.lines[index].removed_by, removers):
                self.deleted.add(index)
                return True
        return False

    def has_removal(self, text: bytes, index: int) -> bool:
        """Is ``text`` among the removed lines directly above or below ``index``?"""
        for indexes in (range(index - 1, -1, -1), range(index, len(self.lines))):
            for near in indexes:
                if not self.lines[near].removed_by:
                    break
                if self.lines[near].text == text:
                    return True
        return False

    def result(self) -> list[Line]:
        lines: list[Line] = []
        for index, line in enumerate(self.lines):
            lines += self.inserted_above.get(index, ())
            if index not in self.deleted:
                lines.append(line)
        return lines + self.inserted_above[len(self.lines)]


class MovedOwners:
    """For one pass over a worktree. ``drafts``: its writes, whose lines are still marked fresh here."""

    def __init__(self, store: Store, worktree: int, drafts: Iterable[Draft]) -> None:
        self._store = store
        self._worktree = worktree
        self._drafts = {draft.path: draft for draft in drafts}
        self._files: dict[str, _EditedFile] = {}
        self._changed: set[str] = set()
        self._placed = Counter[tuple[Writers, bytes]]()

    def lines(self, path: str) -> Sequence[Line]:
        """Return a file's line owners. Empty if it is unchanged, deleted or no text."""
        return self._file(path).lines

    def paste(self, path: str, index: int, original: Line, writers: Writers | None) -> None:
        """Record that the line at ``index`` is ``original``. ``writers``: None if it is the mover's."""
        lines = self._file(path).lines
        line = lines[index]
        if writers:
            line = line._replace(added_by=_settled(writers), corrects=original.corrects)
        elif line.added_by == FRESH:
            line = line._replace(added_by=frozenset({self._drafts[path].cause.writer}))
        if original.touch_up and line.text == original.text:
            line = line._replace(touch_up=original.touch_up)
        lines[index] = line
        self._placed[_settled(original.added_by), fingerprint(line.text)] += 1
        self._changed.add(path)

    def forget_cut(self, path: str, original: Line, mover: Writer) -> None:
        """Delete the record of an edit tool's cut as a rewrite. Undoing that would double the pasted line."""
        if self._file(path).delete_rewritten(original.text, FRESH | {mover}):
            self._changed.add(path)

    def take_over_move(self, path: str, cut: Mapping[int, Line], mover: Writer) -> set[int]:
        """Make ``mover`` the remover of committed code that another had only moved within ``path``.

        Otherwise that writer's commit would take the code to the new file. Returns the rows of ``cut`` that have it.
        """
        file = self._file(path)
        taken = set()
        for adders in {line.added_by for line in cut.values()}:
            if not adders or any(map(mover.overlaps, adders)):
                continue
            rows = [row for row, line in cut.items() if line.added_by == adders]
            removed = [index for index in file.in_head if overlap(file.lines[index].removed_by, adders)]
            old_texts = [file.lines[index].text for index in removed]
            new_texts = [cut[row].first_text for row in rows]
            pairs = equal_blocks.pair_lines([old_texts], [new_texts])
            if any(old_texts[old.row] != new_texts[new.row] for old, new in pairs.items()):
                continue  # it has reformatted the code, which stays its change
            for old, new in pairs.items():
                index = removed[old.row]
                file.lines[index] = file.lines[index]._replace(removed_by=frozenset({mover}))
                taken.add(rows[new.row])
                self._changed.add(path)
        return taken

    def carry(self, source: str, removal: Removal, mover: Writer, *, to: tuple[str, int], text: bytes) -> None:
        """Take a removed line from ``source`` along, as ``text``. ``to``: the path, and the index of the line below."""
        path, below = to
        destination, line = self._file(path), removal.line
        if destination.has_removal(text, below):  # the whole file has moved, or the block is back at its old place
            return
        if not self.lines(
            source
        ):  # the file has moved and was indented anew, which left its removed lines as they were
            destination.delete_rewritten(line.text, line.removed_by)
        if self._take_out(self._file(source), removal, mover):
            adders = _settled(line.added_by) or frozenset({mover})
            carried = line._replace(text=text, added_by=adders, removed_by=_settled(line.removed_by))
            destination.inserted_above[below].append(carried)
            self._changed.update((source, path))

    def _take_out(self, source: _EditedFile, removal: Removal, mover: Writer) -> bool:
        """Record that a removed line has left ``source``. False if the removal was committed or undone meanwhile."""
        removed = removal.line
        if not source.lines:
            return True
        if removed.added_by:
            return source.delete_rewritten(removed.text, removed.removed_by)
        if removal.head_row >= len(source.in_head):
            return False
        index = source.in_head[removal.head_row]
        line = source.lines[index]
        if line.text != removed.text or not overlap(line.removed_by, removed.removed_by):
            return False
        # Either writer's commit takes the line away from its old place.
        source.lines[index] = line._replace(removed_by=line.removed_by | {mover})
        return True

    def save(self) -> None:
        """Store the changed owners. Call it in the pass's transaction, once the files are stored."""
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
            if not owned.owners:  # a new file that the move has emptied
                removers = NOBODY.union(*(run.removed_by for run in state.ownership.runs or ()))
                owned = owned._replace(whole=removers)
            self._store.put_file(self._worktree, path, replace(state, ownership=Ownership.of(owned)))

    def _unplaced(self, returned: Sequence[Undone]) -> list[Undone]:
        """Leave out the lines whose position is known. Only the others are looked for by their text."""
        placed = self._placed.copy() if returned else Counter()
        hunks = []
        for hunk in returned:
            owners = _settled(hunk.owners)
            unplaced = []
            for code in hunk.added:
                if placed[owners, code]:
                    placed[owners, code] -= 1
                else:
                    unplaced.append(code)
            hunks.append(replace(hunk, added=tuple(unplaced)))
        return hunks

    def _file(self, path: str) -> _EditedFile:
        if path not in self._files:
            self._files[path] = _EditedFile(list(self._read(path) or ()))
        return self._files[path]

    def _read(self, path: str) -> list[Line] | None:
        state = self._store.file(self._worktree, path)
        if state is None:
            return None
        if path in self._drafts:
            return self._drafts[path].owned.lines
        return state.ownership.with_text(recorded_content(state, self._store.blobs).texts).lines


def _settled(writers: Writers) -> Writers:
    """The end of an open call settles its lines in the files, but not on the clipboard."""
    return frozenset(replace(writer, seen=0.0) for writer in writers)
