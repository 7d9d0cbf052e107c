"""A move in two writes: lines are copied to another file, and cut later. The cut gives the copies to their owners."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_owners import FRESH, Line
from synapse_git.history.lines.writers import Writer, Writers
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.recording.losses.other_files import OtherFiles
from synapse_git.history.storage.file_owners import Owned, Ownership
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import Store

# Two files have imports and short idioms in common by chance. A copy has this many lines in a row besides imports.
_MIN_COPIED_LINES = 3
_IMPORT = re.compile(rb"\s*(import|from|use|using|#include)\b|.*\brequire\(")
# The copy may have the blocks in another order. Each round of matching finds at least one more.
_MAX_ROUNDS = 10


class CopiedLine(NamedTuple):
    """The cut line ``original`` has a copy at ``at`` among the lines of ``path``."""

    original: Line
    path: str
    at: int


def find(
    others: OtherFiles, path: str, before: Sequence[Line], after: Sequence[bytes], writer: Writer
) -> list[CopiedLine]:
    """The lines of other writers that go if ``writer`` makes the file ``after``, and that it has copied elsewhere."""
    undone = line_owners.write(before, writer, after).undone
    cut = [hunk for hunk in undone if _is_foreign(hunk.owners, writer)]
    if not cut:
        return []
    leaving, found = _leaving(before, after), []
    for other, hunks in others.copies(path, cut, writer):
        wanted = Counter(text for hunk in hunks for text in hunk.added)
        for original, at in _matches(leaving, others.lines(other), writer):
            if _is_foreign(original.added_by, writer) and wanted[fingerprint(original.text)] > 0:
                wanted[fingerprint(original.text)] -= 1
                found.append(CopiedLine(original, other, at))
    return found


class CopiedLines:
    """For one pass over a worktree. ``lines_of``: `Recorder.lines_to_protect`."""

    def __init__(
        self, store: Store, worktree: int, others: OtherFiles, lines_of: Callable[[str, FileState], list[Line] | None]
    ) -> None:
        self._lines_of = lines_of
        self._store = store
        self._worktree = worktree
        self._others = others
        self._found: list[CopiedLine] = []

    def follow(self, draft: Draft) -> None:
        """Look for the lines of other writers that ``draft`` takes out."""
        writer, old, lines = draft.cause.writer, draft.reading.old, draft.owned.lines or ()
        # Lines that an edit tool removes are recorded as rewritten, not as undone.
        affected = [hunk.owners for hunk in draft.undone]
        affected += [line.added_by for line in lines if line.removed_by and _is_rewritten(line)]
        # The person keeps a copy. If it went to an agent by mistake, undoing that agent would delete it.
        if old is None or not writer.agents or not any(_is_foreign(owners, writer) for owners in affected):
            return
        before = self._lines_of(draft.path, old) or []
        found = find(self._others, draft.path, before, draft.new.texts or (), writer)
        self._found += found
        if lines and (moved := {copy.original.text for copy in found}):
            kept = [line for line in lines if not (_is_rewritten(line) and line.text in moved)]
            draft.owned = draft.owned._replace(lines=kept)

    def save(self) -> None:
        """Give the copies to the owners of the originals."""
        changed = {path: list(self._others.lines(path)) for path in {copy.path for copy in self._found}}
        for original, path, at in self._found:
            changed[path][at] = changed[path][at]._replace(added_by=original.added_by)
        for path, lines in changed.items():
            state = self._store.file(self._worktree, path)
            # If a part of the file was committed in this pass, the lines are outdated. The copier keeps them then.
            if state and state.base == self._others.recent[path].base:
                ownership = Ownership.of(Owned(lines, state.ownership.whole))
                self._store.put_file(self._worktree, path, replace(state, ownership=ownership))


def _is_foreign(owners: Writers, writer: Writer) -> bool:
    return bool(owners) and not any(owner.overlaps(writer) or owner.how == "git" for owner in owners)


def _is_rewritten(line: Line) -> bool:
    return bool(line.added_by) and line.removed_by == FRESH


def _leaving(before: Sequence[Line], after: Sequence[bytes]) -> list[Line]:
    """All lines that the file has lost. The committed ones among them show where the copy of the others is."""
    live = [line for line in before if not line.removed_by]
    hunks = line_matching.hunks([line.text for line in live], after)
    return [line for hunk in hunks for line in live[hunk.start : hunk.end]]


def _matches(cut: Sequence[Line], lines: Sequence[Line], copier: Writer) -> Iterator[tuple[Line, int]]:
    """Each of the ``cut`` lines that is in a block which ``copier`` has added to ``lines``, with its index there."""
    live = [at for at, line in enumerate(lines) if not line.removed_by]
    left = dict(enumerate(fingerprint(line.text) for line in cut))
    added = (position for position, at in enumerate(live) if any(map(copier.overlaps, lines[at].added_by)))
    right = {position: fingerprint(lines[live[position]].text) for position in added}
    for _ in range(_MAX_ROUNDS):
        at_left, at_right = [*left], [*right]
        equal = line_matching.equal_pairs([*left.values()], [*right.values()])
        pairs = ((at_left[one], at_right[other]) for one, other in equal)
        blocks = [[*block] for _, block in groupby(pairs, lambda pair: pair[0] - pair[1])]
        copied = [pair for block in blocks if _is_long_enough([cut[at].text for at, _ in block]) for pair in block]
        if not copied:
            return
        for at, position in copied:
            del left[at], right[position]
            yield cut[at], live[position]


def _is_long_enough(texts: Sequence[bytes]) -> bool:
    return sum(is_significant(text) and not _IMPORT.match(text) for text in texts) >= _MIN_COPIED_LINES
