"""Conflicts between worktrees and branches before anybody merges them.

Each side is merged with the main branch first, as it will be one day, and then the results with each other: so what
conflicts with the main branch anyway is not blamed on a neighbour. Uncommitted work counts as one more commit.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import partial
from itertools import combinations
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.history import sharing
from synapse_git.merging import changelogs, hunks, merged_branches, numbered_files, trial_merge, worktree_changes
from synapse_git.merging.hunks import Hunk
from synapse_git.merging.trial_merge import Entry, Merger, NewCommit
from synapse_git.repo import branch_refs, checkout, git, refs, remotes
from synapse_git.repo.checkout import Checkout

CHANGED, ADDED, DELETED, MOVED, NUMBERED = "changed", "added", "deleted", "moved", "numbered"

_DEADLINE_S = 120.0
_FILE_MODE = 0o100644

Lines = list[tuple[int, int]]


class Side(NamedTuple):
    """What is merged: the branch at ``commit``, or the worktree at ``root`` with all that is not committed there.

    ``branch``: '' for a detached HEAD; ``changes``: what is not committed; ``problem``: why it cannot be merged.
    """

    branch: str
    root: str = ""
    commit: str = ""
    changes: Sequence[worktree_changes.Change] = ()
    problem: str = ""

    @property
    def uncommitted(self) -> int:
        """How many files are not committed."""
        return len({change.path for change in self.changes})


class File(NamedTuple):
    """A file that two sides do not agree on. ``kind``: both have `CHANGED` the same lines, or `ADDED` it, or one has
    `DELETED` or `MOVED` what the other has changed. ``lines``: first and last ones, as each side has them now.

    `NUMBERED`: the first side adds ``path`` and the second ``other``, with the same leading number.
    """

    path: str
    kind: str
    lines: tuple[Lines, Lines]
    other: str = ""


class Conflict(NamedTuple):
    sides: tuple[Side, Side]
    files: list[File]


class Found(NamedTuple):
    """``unknown``: sides that could not be merged with ``main``."""

    main: Side
    sides: list[Side]
    conflicts: list[Conflict]
    unknown: list[Side]


# ---- what there is to merge ----


def main_branch(here: Checkout) -> Side:
    """The remote's main, or the local one where that is ahead and branches land on it. Raises: CheckoutError."""
    mains = branch_refs.mains(here, branch_refs.read(here.root, branch_refs.LOCAL, branch_refs.FETCHED))
    if mains is None:
        raise CheckoutError("there is no main branch to compare with: neither origin/HEAD nor main nor master")
    return Side(mains.target.short, commit=mains.target.commit)


def branches(here: Checkout, pattern: str = "") -> list[Side]:
    """The references that ``pattern`` names, as Git's ``for-each-ref`` takes it; '' for recent local branches."""
    found = branch_refs.read(here.root, pattern or branch_refs.LOCAL).values()
    return [Side(ref.short, commit=ref.commit) for ref in found if (pattern or ref.is_recent) and not ref.leads_to]


def worktree(root: str) -> Side:
    """The worktree at ``root``, by one ``git status``. `find` reads the files, so a side can be kept and reused."""
    git_dir = checkout.at(root)
    branch = ""
    try:
        branch = refs.branch(git_dir)
        if worktree_changes.is_merging(git_dir):
            return Side(branch, root, problem="it is in the midst of a merge or rebase")
        if head := refs.head(git_dir):
            return Side(branch, root, head, worktree_changes.find(root))
    except CheckoutError as error:
        return Side(branch, root, problem=str(error))
    return Side(branch, root, problem="it has no commit yet")


# ---- merging ----


def find(
    here: Checkout,
    main: Side,
    sides: Sequence[Side],
    concerns: Callable[[Side], bool] = lambda _: True,
    *,
    by_forge: bool | None = None,
) -> Found:
    """Conflicts of ``sides`` with ``main`` and with each other, of those that one side ``concerns``.

    ``by_forge``: GitHub or the like will merge them, which unlike `land` does not resolve a changelog. None asks the
    repository's settings.
    Raises: CheckoutError, where Git fails or cannot merge without a checkout.
    """
    unknown = [side for side in sides if side.problem]
    if by_forge is None:
        by_forge = remotes.uses_pull_requests(here.settings)
    with git.deadline(_DEADLINE_S), trial_merge.opened(here.root, here.common_dir, here.settings) as merger:
        merge = partial(_merge, merger, keeps_entries=not by_forge)
        committed = [side for side in sides if not side.problem]
        known = _with_changes_committed(merger, committed)
        mains = _mains(here, merger, main, committed)
        with_main = []
        pairs = [(side.commit, own_main) for side, own_main in zip(known, mains, strict=True)]
        for side, own_main, merged in zip(known, mains, merge(pairs), strict=True):
            if isinstance(merged, str):
                unknown.append(side._replace(problem=merged))
            else:
                with_main.append((side, own_main, merged))
        clashes = [_Clash((side, main), merged.conflicts) for side, _, merged in with_main if concerns(side)]
        ahead = _ahead(merger, main, with_main)
        clashes += _between_sides(merge, ahead, concerns)
        conflicts = _described(merger, [clash for clash in clashes if clash.blobs])
        for pair, file in _numbers_taken_twice(merger, main, ahead, concerns):
            if not (same := next((one for one in conflicts if one.sides == pair), None)):
                conflicts.append(same := Conflict(pair, []))
            same.files.append(file)
    return Found(main, known, conflicts, unknown)


class _Clash(NamedTuple):
    """``blobs``: see `Merged.conflicts`."""

    sides: tuple[Side, Side]
    blobs: dict[str, dict[int, str]]


class _Ahead(NamedTuple):
    """A side that main does not have yet. ``commit``: merged with main; ``contested``: what conflicts with that.

    ``changes``: what it changes in main, see `Merger.changed`.
    """

    side: Side
    commit: str
    paths: _Paths
    contested: set[str]
    changes: dict[str, str]


class _Merged(NamedTuple):
    """A merge without the conflicts that `land` resolves. ``resolved``: those files, to be put into ``tree``."""

    tree: str
    conflicts: dict[str, dict[int, str]]
    resolved: list[Entry]


_Merge = Callable[[Sequence[tuple[str, str]]], Iterator[_Merged | str]]


def _mains(here: Checkout, merger: Merger, main: Side, sides: Sequence[Side]) -> list[str]:
    """For each side the commit to merge it with, so that the merge base is the side's last merged commit.

    After a squash or a rebase that is a copy of main with this commit as a second parent.
    """
    mains = []
    for side in sides:
        part = merged_branches.merged_part(here.common_dir, side.commit, main.commit)
        mains += merger.commit([NewCommit([main.commit, part.last])]) if part.is_rewritten else [main.commit]
    return mains


def _merge(merger: Merger, pairs: Sequence[tuple[str, str]], *, keeps_entries: bool) -> Iterator[_Merged | str]:
    """`Merger.merge`, which can also keep the entries that both sides add to a changelog."""
    for merged in merger.merge(pairs):
        if isinstance(merged, str):
            yield merged
            continue
        conflicts, resolved = dict(merged.conflicts), []
        for path, stages in merged.conflicts.items():
            if keeps_entries and _kind(stages) == CHANGED and sharing.is_changelog(path):
                base, ours, theirs = merger.read([stages[1], stages[2], stages[3]])
                if base is None or ours is None or theirs is None:
                    continue
                if (content := changelogs.with_both_entries(base, theirs, ours)) is not None:
                    resolved.append(Entry(path, _FILE_MODE, content))
                    del conflicts[path]
        yield _Merged(merged.tree, conflicts, resolved)


def _with_changes_committed(merger: Merger, sides: Sequence[Side]) -> list[Side]:
    commits = [
        NewCommit([side.commit], entries=worktree_changes.entries(side.root, side.changes, merger.read_one))
        for side in sides
        if side.changes
    ]
    ids = iter(merger.commit(commits))
    return [side._replace(commit=next(ids)) if side.changes else side for side in sides]


def _ahead(merger: Merger, main: Side, with_main: Sequence[tuple[Side, str, _Merged]]) -> list[_Ahead]:
    commits = merger.commit(
        [NewCommit([own_main, side.commit], merged.tree, merged.resolved) for side, own_main, merged in with_main]
    )
    changed = merger.changed([(main.commit, commit) for commit in commits])
    ahead = []
    for (side, _, merged), commit, paths in zip(with_main, commits, changed, strict=True):
        if paths:
            above = {above for path in paths for above in repo_paths.upwards(os.path.dirname(path))}
            ahead.append(_Ahead(side, commit, _Paths(set(paths), above), set(merged.conflicts), paths))
    return ahead


def _between_sides(merge: _Merge, ahead: Sequence[_Ahead], concerns: Callable[[Side], bool]) -> Iterator[_Clash]:
    pairs = [(a, b) for a, b in combinations(ahead, 2) if concerns(a.side) or concerns(b.side)]
    pairs = [(a, b) for a, b in pairs if a.paths.meet(b.paths)]
    for (a, b), merged in zip(pairs, merge([(a.commit, b.commit) for a, b in pairs]), strict=True):
        if isinstance(merged, str):
            names = " and ".join(one.side.branch or one.side.root for one in (a, b))
            raise CheckoutError(f"cannot merge {names}: {merged}")
        contested = a.contested | b.contested
        yield _Clash((a.side, b.side), {path: ids for path, ids in merged.conflicts.items() if path not in contested})


def _numbers_taken_twice(
    merger: Merger, main: Side, ahead: Sequence[_Ahead], concerns: Callable[[Side], bool]
) -> Iterator[tuple[tuple[Side, Side], File]]:
    numbered = [one for one in ahead if numbered_files.taken(one.changes)]
    of_main = merger.changed([(one.side.commit, one.commit) for one in numbered])
    pairs = [(a, main, changes) for a, changes in zip(numbered, of_main, strict=True) if concerns(a.side)]
    pairs += [(a, b.side, b.changes) for a, b in combinations(numbered, 2) if concerns(a.side) or concerns(b.side)]
    for first, second, changes in pairs:
        for path, other in numbered_files.taken_twice(first.changes, changes):
            yield (first.side, second), File(path, NUMBERED, ([], []), other)


class _Paths(NamedTuple):
    """``above``: all directories that they lie in."""

    paths: set[str]
    above: set[str]

    def meet(self, other: _Paths) -> bool:
        """Is there a file that both have, or a file of one where the other has a directory?"""
        apart = self.paths.isdisjoint(other.paths) and self.paths.isdisjoint(other.above)
        return not (apart and self.above.isdisjoint(other.paths))


# ---- which lines ----


def _described(merger: Merger, clashes: Sequence[_Clash]) -> list[Conflict]:
    names = [
        name
        for sides, blobs in clashes
        for path, stages in blobs.items()
        if _kind(stages) == CHANGED
        for name in _versions(sides, path, stages)
    ]
    contents = merger.read(names)
    conflicts = []
    for sides, blobs in clashes:
        files = []
        for path, stages in sorted(blobs.items()):
            lines: tuple[Lines, Lines] = ([], [])
            if _kind(stages) == CHANGED:
                versions = [next(contents) for _ in _versions(sides, path, stages)]
                lines = _lines(*versions)
            files.append(File(path, _kind(stages), lines))
        conflicts.append(Conflict(sides, files))
    return conflicts


def _versions(sides: tuple[Side, Side], path: str, stages: dict[int, str]) -> list[str]:
    """Object names for the arguments of `_lines`."""
    return [stages[1], stages[2], stages[3], *(f"{side.commit}:{path}" for side in sides)]


def _lines(
    base: bytes | None, ours: bytes | None, theirs: bytes | None, our_file: bytes | None, their_file: bytes | None
) -> tuple[Lines, Lines]:
    """The conflicting lines. ``ours`` and ``theirs`` include main's changes; lines are numbered as in the files."""
    if base is None or ours is None or theirs is None:
        return [], []
    both = hunks.clashes(base, ours, theirs)
    return _renumbered([a for a, _ in both], ours, our_file), _renumbered([b for _, b in both], theirs, their_file)


def _renumbered(changes: Iterable[Hunk], merged: bytes, own: bytes | None) -> Lines:
    moves = hunks.between(merged, own) if own is not None and own != merged else []
    found = set()
    for hunk in changes:
        move = sum(len(one.text) - (one.after - one.first) for one in moves if one.after <= hunk.starts)
        found.add((hunk.starts + move + 1, hunk.starts + move + max(len(hunk.text), 1)))
    return sorted(found)


def _kind(blobs: Collection[int]) -> str:
    """By Git's stages: 1 is what both began with, 2 and 3 are theirs."""
    return {(1, 2, 3): CHANGED, (2, 3): ADDED, (1, 2): DELETED, (1, 3): DELETED}.get(tuple(sorted(blobs)), MOVED)
