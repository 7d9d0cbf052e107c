"""A move in two writes: lines are copied to another file, and cut later. The cut gives the copies to their owners."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import groupby

from msgspec.structs import replace

from synapse_git.history import line_matching, line_owners
from synapse_git.history.drafts import Draft
from synapse_git.history.file_owners import Owned, Ownership
from synapse_git.history.line_matching import fingerprint, is_significant
from synapse_git.history.line_owners import FRESH, Line, Undone
from synapse_git.history.other_files import OtherFiles
from synapse_git.history.store import Store
from synapse_git.history.writers import Writer, Writers

# The copy may have the blocks in another order. Each round of matching finds at least one more.
_MAX_ROUNDS = 10


class CopiedLines:
    """For one pass over a worktree."""

    def __init__(self, store: Store, worktree: int, others: OtherFiles) -> None:
        self._store = store
        self._worktree = worktree
        self._others = others
        self._changed: dict[str, list[Line]] = {}

    def follow(self, draft: Draft) -> None:
        """Look for the lines of other writers that ``draft`` takes out, among its writer's in other files."""
        writer, old = draft.cause.writer, draft.reading.old
        if old is None or not any(_is_foreign(hunk.owners, writer) for hunk in draft.undone or _built_on(draft)):
            return
        before = old.ownership.with_text(draft.old.texts).lines or []
        # For an edit tool, the history has every line that it takes out as rewritten.
        undone = line_owners.write(before, writer, draft.new.texts or ()).undone if draft.cause.exact else draft.undone
        cut = [hunk for hunk in undone if _is_foreign(hunk.owners, writer)]
        moved = Counter[bytes]()
        for path, hunks in self._others.copies(draft.path, cut, writer):
            lines = self._changed.setdefault(path, list(self._others.lines(path)))
            wanted = Counter(text for hunk in hunks for text in hunk.added)
            moved += _hand_back(_leaving(before, draft.new.texts or ()), lines, wanted, writer)
        if moved and draft.owned.lines:
            kept = [line for line in draft.owned.lines if not (_is_built_on(line) and moved[fingerprint(line.text)])]
            draft.owned = draft.owned._replace(lines=kept)

    def save(self) -> None:
        for path, lines in self._changed.items():
            state = self._others.recent[path]
            ownership = Ownership.of(Owned(lines, state.ownership.whole))
            self._store.put_file(self._worktree, path, replace(state, ownership=ownership))


def _is_foreign(owners: Writers, writer: Writer) -> bool:
    return bool(owners) and not any(owner.overlaps(writer) or owner.how == "git" for owner in owners)


def _is_built_on(line: Line) -> bool:
    return bool(line.added_by) and line.removed_by == FRESH


def _built_on(draft: Draft) -> list[Undone]:
    lines = draft.owned.lines if draft.cause.exact else None
    return [Undone(line.added_by) for line in lines or () if _is_built_on(line)]


def _leaving(before: Sequence[Line], after: Sequence[bytes]) -> list[Line]:
    """All lines that the file has lost. The committed ones among them show where the copy of the others is."""
    live = [line for line in before if not line.removed_by]
    hunks = line_matching.hunks([line.text for line in live], after)
    return [line for hunk in hunks for line in live[hunk.start : hunk.end]]


def _hand_back(cut: Sequence[Line], lines: list[Line], wanted: Counter[bytes], copier: Writer) -> Counter[bytes]:
    """Give the ``wanted`` copies of ``cut`` in ``lines`` their owners. Returns their fingerprints."""
    copies = [at for at, line in enumerate(lines) if not line.removed_by and any(map(copier.overlaps, line.added_by))]
    texts = [fingerprint(line.text) for line in cut]
    moved = Counter[bytes]()
    for at_cut, at_copy in _pairs(texts, [fingerprint(lines[at].text) for at in copies]):
        text, owners = texts[at_cut], cut[at_cut].added_by
        if moved[text] < wanted[text] and _is_foreign(owners, copier):
            lines[copies[at_copy]] = lines[copies[at_copy]]._replace(added_by=owners)
            moved[text] += 1
    return moved


def _pairs(cut: Sequence[bytes], copied: Sequence[bytes]) -> Iterator[tuple[int, int]]:
    """The indexes of equal lines. Blank lines and brackets count only in a block that has other lines too."""
    left, right = [*range(len(cut))], [*range(len(copied))]
    for _ in range(_MAX_ROUNDS):
        equal = line_matching.equal_pairs([cut[at] for at in left], [copied[at] for at in right])
        pairs = [(left[at_left], right[at_right]) for at_left, at_right in equal]
        blocks = ([*block] for _, block in groupby(pairs, lambda pair: pair[0] - pair[1]))
        taken = dict(pair for block in blocks if any(is_significant(cut[at]) for at, _ in block) for pair in block)
        if not taken:
            return
        yield from taken.items()
        left, right = [at for at in left if at not in taken], sorted({*right}.difference(taken.values()))
