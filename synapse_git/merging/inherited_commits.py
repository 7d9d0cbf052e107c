"""Tell a branch's own unmerged commits from those that it has inherited from another branch.

A commit is inherited if another branch had it when this one was created from that branch or
rebased onto it. Without such evidence in the reflogs, it is the branch's own.

A rebased copy stays inherited, or the ``git rebase main`` that `land` advises would end the protection.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cache
from typing import NamedTuple

from synapse_git.base import texts
from synapse_git.merging import merged_branches
from synapse_git.repo import bases, branch_starts, commit_lists, reflogs
from synapse_git.repo.branch_refs import FETCHED, Ref
from synapse_git.repo.branch_starts import BranchStarts
from synapse_git.repo.mainlines import Mainline, Mainlines

_MAX_FORMER_TIPS = 1000
_MAX_NAMED = 3


class UnmergedCommit(NamedTuple):
    """``authored``: the author's address and the date.

    ``source``: the branch that it is inherited from, None for an own commit.
    ``is_of_base``: that is the remote's side of a local base, or the local side of the remote's main.
    ``dropped_by``: the remote's base, such as ``origin/main``, if that once had it. Otherwise ''.
    ``is_abandoned``: ``source`` has since dropped or reworded it, or was deleted.
    ``original``: the id that such a commit had there, before any rebase of this branch.
    ``is_pushed``: the base is a remote's, and ``source`` has pushed this very change and still has it.
    """

    id: str
    parents: tuple[str, ...]
    authored: str
    subject: str
    source: Ref | None = None
    is_of_base: bool = False
    dropped_by: str = ""
    is_abandoned: bool = False
    is_pushed: bool = False
    original: str = ""

    @property
    def identity(self) -> tuple[str, str]:
        """What a rebase keeps of it."""
        return self.authored, self.subject

    @property
    def shown(self) -> str:
        return f'{self.id[:7]} "{texts.safe(self.subject, most=72)}"'


def unmerged(
    common_dir: str, ref: str, tip: str, base_ref: str, base: str, *, with_rewritten: bool = False
) -> list[UnmergedCommit]:
    """List the commits of the branch ``ref`` at ``tip`` that ``base_ref`` at ``base`` lacks.

    The oldest comes first. Refs are full names, or `reflogs.head_ref` for a detached worktree.
    ``with_rewritten``: also list those whose changes the base has in other commits.

    Raises: CheckoutError.
    """
    part = merged_branches.merged_part(common_dir, tip, base)
    last = part.base if with_rewritten else part.last
    if last in ("", tip):
        return []
    commits = _listed(common_dir, tip, f"^{base}", f"^{last}")
    known = bases.read(common_dir)
    starts = BranchStarts(known, ref)
    if all(commit.id in starts.made for commit in commits):
        return commits
    line = known.mainlines.of_ref(base_ref)
    other_side = _other_side(line, base_ref)
    remote = known.mainlines.refs.get(base_ref) if base_ref.startswith(FETCHED) else other_side
    search = _Search(common_dir, starts, base, commits)
    sources = search.sources(other_side)
    dropped = search.dropped(remote, tip) if remote else set()
    pushed: dict[Ref, set[str]] = {}
    if base_ref.startswith(FETCHED):
        for branch in set(sources.values()):
            if branch.commit:
                pushed[branch] = search.pushed_by(branch, tip, known.mainlines)
    for index, commit in enumerate(commits):
        if remote and commit.id in dropped:
            commits[index] = commit._replace(source=remote, dropped_by=remote.short)
        elif source := sources.get(commit.id):
            if commit.id in search.held_by(source.commit):
                is_pushed = commit.id in pushed.get(source, ())
                commits[index] = commit._replace(source=source, is_of_base=source == other_side, is_pushed=is_pushed)
            elif source != remote:  # `dropped` has judged the remote's
                original = search.original_of(commit)
                commits[index] = commit._replace(source=source, is_abandoned=True, original=original)
    return commits


def by_source(commits: Sequence[UnmergedCommit]) -> dict[str, list[UnmergedCommit]]:
    """Group the inherited commits by the short name of their branch."""
    groups: dict[str, list[UnmergedCommit]] = {}
    for commit in commits:
        if commit.source:
            groups.setdefault(commit.source.short, []).append(commit)
    return groups


def named(commits: Sequence[UnmergedCommit]) -> str:
    return texts.few([commit.shown for commit in commits], _MAX_NAMED)


def _other_side(line: Mainline | None, base_ref: str) -> Ref | None:
    if line is None:
        return None
    if not base_ref.startswith(FETCHED):
        return line.remote
    return line.local if line.is_main else None


class _Search:
    """Finds where the unmerged commits come from that were not made on the branch."""

    def __init__(self, common_dir: str, starts: BranchStarts, base: str, commits: Sequence[UnmergedCommit]) -> None:
        self._common_dir = common_dir
        self._starts = starts
        self._base = base
        self._ids = {commit.id for commit in commits}
        # A rebase has given these other ids.
        replaced = starts.made - self._ids
        originals = _listed(common_dir, *replaced, ancestors=False) if replaced else []
        made = {commit.identity for commit in originals}
        self._open = []
        for commit in commits:
            if commit.id not in starts.made and commit.identity not in made:
                self._open.append(commit)
        self._unmerged_by_tip: dict[str, list[UnmergedCommit]] = {base: [], "": []}
        self.held_by = cache(self._held_by)

    def sources(self, other_side: Ref | None) -> dict[str, Ref]:
        """The branch of each inherited commit, by id. ``other_side`` of the base goes first."""
        found: dict[str, Ref] = {}
        abandoned: dict[str, Ref] = {}
        if other_side:
            found = dict.fromkeys(self.held_by(other_side.commit), other_side)
        for start in self._starts.starts():
            brought = self._unmerged(start.commit)
            unexplained = self._ours(brought) - found.keys()
            if not unexplained:
                continue
            for parent in self._starts.parents(start, _oldest(brought)):
                for commit in unexplained & self.held_by(parent.had):
                    if commit in self.held_by(parent.ref.commit):
                        found.setdefault(commit, parent.ref)
                    else:
                        abandoned.setdefault(commit, parent.ref)
        return abandoned | found

    def original_of(self, commit: UnmergedCommit) -> str:
        """The id with which an inherited commit came into the branch."""
        for start in self._starts.starts():
            for brought in self._unmerged(start.commit):
                if brought.identity == commit.identity and brought.id not in self._ids:
                    return brought.id
        return commit.id

    def pushed_by(self, source: Ref, tip: str, lines: Mainlines) -> set[str]:
        """The ids of the commits that both ``source`` and its pushed copy have.

        Patches are compared, since an amend may have taken a secret out and kept the subject.
        """
        name = lines.name_of(source.name)
        pushed = set()
        for ref in lines.refs.values():
            is_copy = ref.name == source.upstream or lines.name_of(ref.name) == name
            if is_copy and ref.name.startswith(FETCHED):
                pushed |= self._ids - self._missing_from(ref.commit, tip)
        return pushed - self._missing_from(source.commit, tip)

    def dropped(self, remote: Ref, tip: str) -> set[str]:
        """The ids of the commits that ``remote`` once had, and no longer has."""
        former = {*self._former_tips(remote)} - {"", remote.commit}
        if not former:
            return set()
        gone = _listed(self._common_dir, *former, f"^{remote.commit}")
        found = self._ours(gone)
        # A rebase may have edited the unwanted part out. Such a copy is the branch's own.
        edited = found - {commit.id for commit in gone}
        copies = {commit.identity for commit in self._open if commit.id in edited}
        for commit in gone:
            if commit.identity in copies:
                edited &= self._missing_from(commit.id, tip)
        return found - edited

    def _missing_from(self, other: str, tip: str) -> set[str]:
        """The ids of the commits of ``tip`` whose patch ``other`` lacks."""
        return set(commit_lists.ids(self._common_dir, *commit_lists.not_copied(tip, other)))

    def _held_by(self, tip: str) -> set[str]:
        return self._ours(self._unmerged(tip))

    def _former_tips(self, remote: Ref) -> Iterator[str]:
        log = reflogs.of(self._common_dir, remote.name)
        for move in log[:_MAX_FORMER_TIPS]:
            yield move.commit
        yield branch_starts.before_reflog(self._common_dir, remote.name, log)
        for start in self._starts.starts():  # the remote's reflog may have expired
            if start.typed in (remote.short, remote.name):
                yield start.commit

    def _ours(self, theirs: Sequence[UnmergedCommit]) -> set[str]:
        """The ids of the open commits that are among ``theirs``, also after a rebase of either side."""
        ids = {commit.id for commit in theirs}
        copied = {commit.identity for commit in theirs if commit.id not in self._ids}
        return {commit.id for commit in self._open if commit.id in ids or commit.identity in copied}

    def _unmerged(self, tip: str) -> list[UnmergedCommit]:
        if tip not in self._unmerged_by_tip:
            self._unmerged_by_tip[tip] = _listed(self._common_dir, tip, f"^{self._base}")
        return self._unmerged_by_tip[tip]


def _oldest(commits: Sequence[UnmergedCommit]) -> list[str]:
    """The ids of those that have no parent among ``commits``."""
    ids = {commit.id for commit in commits}
    return [commit.id for commit in commits if ids.isdisjoint(commit.parents)]


def _listed(common_dir: str, *revisions: str, ancestors: bool = True) -> list[UnmergedCommit]:
    commits = commit_lists.describe(
        common_dir, *revisions, ancestors=ancestors, order="topological", oldest_first=True, missing="skip"
    )
    return [UnmergedCommit(commit.id, commit.parents, commit.authored, commit.subject) for commit in commits]
