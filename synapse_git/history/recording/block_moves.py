"""A block that an agent cuts with one write and pastes with another keeps its writers, in either order and any file.

A cut looks for its copy among the agent's lines. If there is none yet, it waits on the `clipboard` until the turn ends.
The person keeps whatever they paste: if that went to an agent by mistake, undoing the agent would delete it.
"""

from __future__ import annotations

import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.agents.agent_names import SUBAGENT
from synapse_git.base import repo_paths
from synapse_git.history.lines import equal_blocks, line_owners
from synapse_git.history.lines.equal_blocks import Position
from synapse_git.history.lines.line_owners import FRESH, Line
from synapse_git.history.lines.writers import Writer, Writers
from synapse_git.history.recording.drafts import Draft, recorded_content
from synapse_git.history.recording.losses.other_files import OtherFiles
from synapse_git.history.storage import clipboard
from synapse_git.history.storage.clipboard import CutBlock
from synapse_git.history.storage.file_owners import Owned, Ownership
from synapse_git.history.storage.records import Entry, FileState
from synapse_git.history.storage.store import Store


class _Paste(NamedTuple):
    """Consecutive lines of a file that may have a cut block, as indexes into its line owners."""

    path: str
    indexes: list[int]


class BlockMoves:
    """For one pass over a worktree. ``lines_of``: `Recorder.lines_to_protect`."""

    def __init__(self, store: Store, worktree: int, lines_of: Callable[[str, FileState], list[Line] | None]) -> None:
        self._store = store
        self._worktree = worktree
        self._lines_of = lines_of
        self._drafts = defaultdict[Writer, list[Draft]](list)
        self._cuts = defaultdict[Writer, list[CutBlock]](list)

    def note(self, draft: Draft, entry: Entry) -> None:
        """Collect a write and the blocks that it cuts, before the pass is stored."""
        writer, old = draft.cause.writer, draft.reading.old
        if not (draft.changed and writer.agents) or writer.how == "git":
            return
        self._drafts[writer].append(draft)
        # What a stash or an undo takes out has its own way back.
        if old and not (entry.stashed or draft.cause.restores) and _removes_others_lines(draft):
            before = self._lines_of(draft.path, old) or []
            self._cuts[writer] += _cut_blocks(draft.path, before, draft.new.texts or (), writer)

    def save(self) -> None:
        """Give pasted blocks to their writers. Call it in the pass's transaction, once the files are stored."""
        for writer, drafts in self._drafts.items():
            session = writer.agents[0].partition(SUBAGENT)[0]
            waiting = clipboard.read(self._store, self._worktree, session)
            if not (waiting or self._cuts[writer]):
                continue
            files = _MoversFiles(self._store, self._worktree, writer)
            unpasted = files.give_back(self._cuts[writer], files.added_by(drafts))
            if unpasted:
                unpasted = files.give_back(unpasted, files.copies(besides=self._first_written(drafts, session)))
            unpasted += files.give_back(waiting, files.added_by(drafts))
            files.save()
            if unpasted != waiting:
                clipboard.write(self._store, self._worktree, session, unpasted)

    def _first_written(self, drafts: Sequence[Draft], session: str) -> set[str]:
        """The paths that the turn had not written before. Equal lines there are repetition, and no copy."""
        start = clipboard.turn_start(self._store, session)
        return {draft.path for draft in drafts if draft.reading.old and draft.reading.old.copy.at < start}


def copied_lines(
    store: Store, worktree: int, path: str, before: Sequence[Line], after: Sequence[bytes], writer: Writer
) -> set[bytes]:
    """The lines that would only move if ``writer`` made the file ``after``, because it has a copy of their block."""
    files = _MoversFiles(store, worktree, writer)
    cuts = _cut_blocks(path, before, after, writer)
    # The same edit may remove a copy in this file too.
    pairs = files.pair_lines(cuts, files.copies(besides={path}))
    return {cuts[run].lines[row].text for run, row in pairs}


class _MoversFiles:
    """The stored line owners of the files between which ``mover`` may have moved blocks."""

    def __init__(self, store: Store, worktree: int, mover: Writer) -> None:
        self._store = store
        self._worktree = worktree
        self._mover = mover
        self._loaded: dict[str, list[Line]] = {}
        self._pasted_into: set[str] = set()
        self._moved_out = defaultdict[str, Counter[bytes]](Counter)

    def added_by(self, drafts: Iterable[Draft]) -> list[_Paste]:
        """What these writes added. Lines that are back with their writers count too, since they use up a cut."""
        pastes: list[_Paste] = []
        for draft in drafts:
            present = _present(self._lines(draft.path))
            rows: set[int] = set()
            for _, added in equal_blocks.changed_rows(draft.old.texts or (), line_owners.current(present)):
                rows.update(row for row in added if present[row].added_by)
            pastes += self._pastes(draft.path, rows)
        return pastes

    def copies(self, besides: set[str]) -> list[_Paste]:
        """The mover's lines in the files that were written last.

        Earlier turns count too: a cut is no loss while such a copy exists, so the copy must be protected in its place.
        """
        pastes: list[_Paste] = []
        for path, state in OtherFiles(self._store, self._worktree, besides).recent.items():
            if self._has_mover(state.ownership.owners) and not state.ignored:
                present = _present(self._lines(path))
                rows = {row for row, line in enumerate(present) if self._has_mover(line.added_by)}
                pastes += self._pastes(path, rows)
        return pastes

    def pair_lines(self, cuts: Sequence[CutBlock], pastes: Sequence[_Paste]) -> dict[Position, Position]:
        added = []
        for path, indexes in pastes:
            added.append([self._lines(path)[index].text for index in indexes])
        if not (cuts and any(map(equal_blocks.has_block, added))):
            return {}
        return equal_blocks.pair_lines([line_owners.current(cut.lines) for cut in cuts], added)

    def give_back(self, cuts: Sequence[CutBlock], pastes: Sequence[_Paste]) -> list[CutBlock]:
        """Give the blocks of ``cuts`` among ``pastes`` to their writers. Returns what is left of ``cuts``."""
        pairs = self.pair_lines(cuts, pastes)
        for source, target in pairs.items():
            cut, paste = cuts[source.run], pastes[target.run]
            original = cut.lines[source.row]
            lines, index = self._lines(paste.path), paste.indexes[target.row]
            if _is_foreign(original.added_by, self._mover) and self._has_mover(lines[index].added_by):
                # The end of an open call settles its lines in the files, but not on the clipboard.
                writers = frozenset(replace(writer, seen=0.0) for writer in original.added_by)
                lines[index] = lines[index]._replace(added_by=writers, corrects=original.corrects)
                self._pasted_into.add(paste.path)
                self._moved_out[repo_paths.from_bytes(cut.path)][original.text] += 1
        unpasted = []
        for run, cut in enumerate(cuts):
            rest = [line for row, line in enumerate(cut.lines) if (run, row) not in pairs]
            if _is_others_block(rest, self._mover):
                unpasted.append(replace(cut, lines=rest))
        return unpasted

    def save(self) -> None:
        for path in self._pasted_into.union(self._moved_out):
            state = self._store.file(self._worktree, path)
            lines = self._without_moved_out(path)
            if state and self._lines(path):
                owned = Owned(lines, state.ownership.whole)
                if not owned.owners:  # a new file that the move has emptied
                    owned = Owned(lines, frozenset({self._mover}))
                self._store.put_file(self._worktree, path, replace(state, ownership=Ownership.of(owned)))

    def _without_moved_out(self, path: str) -> list[Line]:
        """An edit tool's cut stays on record as a rewrite. Undoing that would now double the block."""
        moved = self._moved_out[path].copy()
        kept = []
        for line in self._lines(path):
            if line.added_by and self._has_mover(line.removed_by) and moved[line.text]:
                moved[line.text] -= 1
            else:
                kept.append(line)
        return kept

    def _pastes(self, path: str, rows: set[int]) -> Iterator[_Paste]:
        indexes = [index for index, line in enumerate(self._lines(path)) if not line.removed_by]
        for is_wanted, run in groupby(range(len(indexes)), rows.__contains__):
            if is_wanted:
                yield _Paste(path, [indexes[row] for row in run])

    def _lines(self, path: str) -> list[Line]:
        if path not in self._loaded:
            self._loaded[path] = []
            if state := self._store.file(self._worktree, path):
                texts = recorded_content(state, self._store.blobs).texts
                self._loaded[path] = state.ownership.with_text(texts).lines or []
        return self._loaded[path]

    def _has_mover(self, owners: Writers) -> bool:
        return any(map(self._mover.overlaps, owners))


def _removes_others_lines(draft: Draft) -> bool:
    affected = {hunk.owners for hunk in draft.undone if hunk.added}
    # Lines that an edit tool removes are recorded as rewritten, not as undone.
    affected.update(line.added_by for line in draft.owned.lines or () if line.removed_by == FRESH)
    return any(_is_foreign(owners, draft.cause.writer) for owners in affected)


def _cut_blocks(path: str, before: Sequence[Line], after: Sequence[bytes], writer: Writer) -> list[CutBlock]:
    """The committed lines in a block count too: they show where a single line of another writer has gone."""
    present = _present(before)
    blocks = []
    for removed, _ in equal_blocks.changed_rows(line_owners.current(present), after):
        lines = present[removed.start : removed.stop]
        if _is_others_block(lines, writer):
            blocks.append(CutBlock(repo_paths.to_bytes(path), time.time(), lines))
    return blocks


def _is_others_block(lines: Sequence[Line], writer: Writer) -> bool:
    has_others_line = any(_is_foreign(line.added_by, writer) for line in lines)
    return has_others_line and equal_blocks.has_block(line_owners.current(lines))


def _is_foreign(owners: Writers, writer: Writer) -> bool:
    return any(not owner.overlaps(writer) and owner.how != "git" for owner in owners)


def _present(lines: Iterable[Line]) -> list[Line]:
    return [line for line in lines if not line.removed_by]
