"""Distinguish a branch's own unmerged commits from those that it has inherited from another branch.

If Ben starts his branch from Ana's, landing his branch would also merge her unfinished commits. `unmerged` finds such
commits, so that the `land` command can prevent that.

A commit is inherited if another branch had it when this branch was created from that branch, or rebased onto it.
Without such evidence in the reflogs, the commit counts as the branch's own. A rebased copy is still inherited.
Otherwise the ``git rebase main`` that `land` advises would end the protection.

The "base" is the branch to merge into. Its "counterpart" is origin/main for main, and the reverse.
"""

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
    """A commit that the branch has and its base lacks.

    Attributes:
        authored: the author's email address and the author date.
        source: the branch from which the commit is inherited, or None for the branch's own commit.
        is_of_base: true if ``source`` is the base's counterpart: the remote branch of a local base, or the local branch
            of the remote's main.
        dropped_by: the name of the remote base, such as ``origin/main``, if that once had the commit. Otherwise ''.
        is_abandoned: true if ``source`` has since dropped or reworded the commit, or was deleted.
        is_pushed: true if the base is a remote branch, and ``source`` has pushed this exact change and still has it.
        original: for an abandoned commit, the id that it had in ``source``, before any rebase of this branch.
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
        """Return the fields that a rebase preserves, by which copies of the commit can be recognised."""
        return self.authored, self.subject

    @property
    def shown(self) -> str:
        return f'{self.id[:7]} "{texts.safe(self.subject, most=72)}"'


def unmerged(
    common_dir: str, ref: str, tip: str, base_ref: str, base: str, *, with_rewritten: bool = False
) -> list[UnmergedCommit]:
    """Return the commits of the branch ``ref`` at ``tip`` that ``base_ref`` at ``base`` lacks, oldest first.

    Refs are full names, or `reflogs.head_ref` for a detached worktree. With ``with_rewritten``, also list the commits
    whose changes the base already has under other ids, as after a squash.

    Raises: CheckoutError.
    """
    # `part.base` is Git's merge base. `part.last` is the last merged commit, which is later after a squash or a rebase.
    part = merged_branches.merged_part(common_dir, tip, base)
    last = part.base if with_rewritten else part.last
    if last in ("", tip):
        return []
    commits = _listed(common_dir, tip, f"^{base}", f"^{last}")
    known = bases.read(common_dir)
    starts = BranchStarts(known, ref)
    # The reflog shows that all these commits were made on this branch, so none is inherited.
    if all(commit.id in starts.made for commit in commits):
        return commits
    mainline = known.mainlines.of_ref(base_ref)
    counterpart = _counterpart(mainline, base_ref)
    remote = known.mainlines.refs.get(base_ref) if base_ref.startswith(FETCHED) else counterpart
    search = _Search(common_dir, starts, base, commits)
    sources = search.sources(counterpart)
    dropped = search.dropped(remote, tip) if remote else set()
    pushed: dict[Ref, set[str]] = {}
    if base_ref.startswith(FETCHED):
        for branch in set(sources.values()):
            # A deleted source branch has no commit.
            if branch.commit:
                pushed[branch] = search.pushed_by(branch, tip, known.mainlines)
    for index, commit in enumerate(commits):
        if remote and commit.id in dropped:
            commits[index] = commit._replace(source=remote, dropped_by=remote.short)
        elif source := sources.get(commit.id):
            if commit.id in search.held_by(source.commit):
                is_pushed = commit.id in pushed.get(source, ())
                commits[index] = commit._replace(source=source, is_of_base=source == counterpart, is_pushed=is_pushed)
            elif source != remote:  # for the remote base, `search.dropped` has already decided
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


def _counterpart(line: Mainline | None, base_ref: str) -> Ref | None:
    """Return the remote branch of a local base, or the local branch of the remote's main. Otherwise return None."""
    if line is None:
        return None
    if not base_ref.startswith(FETCHED):
        return line.remote
    return line.local if line.is_main else None


class _Search:
    """A search for the origin of the "candidates": the unmerged commits that were not made on the branch itself."""

    def __init__(self, common_dir: str, starts: BranchStarts, base: str, commits: Sequence[UnmergedCommit]) -> None:
        self._common_dir = common_dir
        self._starts = starts
        self._base = base
        self._ids = {commit.id for commit in commits}
        # Commits that were made on the branch may have new ids after a rebase. Recognise those by `identity`.
        replaced = starts.made - self._ids
        originals = _listed(common_dir, *replaced, ancestors=False) if replaced else []
        made = {commit.identity for commit in originals}
        not_made_here = (commit for commit in commits if commit.id not in starts.made)
        self._candidates = [commit for commit in not_made_here if commit.identity not in made]
        self._unmerged_by_tip: dict[str, list[UnmergedCommit]] = {base: [], "": []}
        self.held_by = cache(self._held_by)

    def sources(self, other_side: Ref | None) -> dict[str, Ref]:
        """Map the id of each inherited commit to its source branch.

        ``other_side`` is the base's counterpart. It has priority over other branches that have the commit.
        """
        still_held: dict[str, Ref] = {}
        abandoned: dict[str, Ref] = {}
        if other_side:
            still_held = dict.fromkeys(self.held_by(other_side.commit), other_side)
        # A "start" is a reflog entry that put this branch on another commit, such as its creation or a rebase.
        for start in self._starts.starts():
            brought = self._unmerged(start.commit)
            unexplained = self._matching_ids(brought) - still_held.keys()
            if not unexplained:
                continue
            for parent in self._starts.parents(start, _oldest(brought)):
                # `parent.had` is a commit that the other branch had at that start. `parent.ref.commit` is its tip now.
                for commit in unexplained & self.held_by(parent.had):
                    if commit in self.held_by(parent.ref.commit):
                        still_held.setdefault(commit, parent.ref)
                    else:
                        abandoned.setdefault(commit, parent.ref)
        return abandoned | still_held

    def original_of(self, commit: UnmergedCommit) -> str:
        """Return the id that an inherited commit had when it came into the branch."""
        for start in self._starts.starts():
            for brought in self._unmerged(start.commit):
                if brought.identity == commit.identity and brought.id not in self._ids:
                    return brought.id
        return commit.id

    def pushed_by(self, source: Ref, tip: str, lines: Mainlines) -> set[str]:
        """Return the ids of the unmerged commits that both ``source`` and its remote branch have.

        This compares patches, not subjects, since an amend may have removed a secret and kept the subject.
        """
        name = lines.name_of(source.name)
        pushed = set()
        for ref in lines.refs.values():
            is_copy = ref.name == source.upstream or lines.name_of(ref.name) == name
            if is_copy and ref.name.startswith(FETCHED):
                pushed |= self._ids - self._missing_from(ref.commit, tip)
        return pushed - self._missing_from(source.commit, tip)

    def dropped(self, remote: Ref, tip: str) -> set[str]:
        """Return the ids of the candidates that ``remote`` once had, and no longer has."""
        former = {*self._former_tips(remote)} - {"", remote.commit}
        if not former:
            return set()
        gone = _listed(self._common_dir, *former, f"^{remote.commit}")
        matching = self._matching_ids(gone)
        # The remote dropped a commit, but a rebase of this branch may have edited the unwanted part out of its copy. A
        # copy with a different patch counts as the branch's own.
        edited = matching - {commit.id for commit in gone}
        copies = {commit.identity for commit in self._candidates if commit.id in edited}
        for commit in gone:
            if commit.identity in copies:
                edited &= self._missing_from(commit.id, tip)
        return matching - edited

    def _missing_from(self, other: str, tip: str) -> set[str]:
        """Return the ids of the commits of ``tip`` whose patch the commit ``other`` lacks."""
        return set(commit_lists.ids(self._common_dir, *commit_lists.not_copied(tip, other)))

    def _held_by(self, tip: str) -> set[str]:
        """Return the ids of the candidates that the history of ``tip`` has, as they are or as rebased copies."""
        return self._matching_ids(self._unmerged(tip))

    def _former_tips(self, remote: Ref) -> Iterator[str]:
        """Yield the commits at which ``remote`` has been."""
        log = reflogs.of(self._common_dir, remote.name)
        for move in log[:_MAX_FORMER_TIPS]:
            yield move.commit
        yield branch_starts.before_reflog(self._common_dir, remote.name, log)
        # The remote's reflog may have expired. This branch's reflog also shows where the remote was, if a command such
        # as `git rebase origin/main` named it.
        for start in self._starts.starts():
            if start.typed in (remote.short, remote.name):
                yield start.commit

    def _matching_ids(self, theirs: Sequence[UnmergedCommit]) -> set[str]:
        """Return the ids of the candidates that are among ``theirs``, even if either side was rebased since."""
        ids = {commit.id for commit in theirs}
        copied = {commit.identity for commit in theirs if commit.id not in self._ids}
        return {commit.id for commit in self._candidates if commit.id in ids or commit.identity in copied}

    def _unmerged(self, tip: str) -> list[UnmergedCommit]:
        if tip not in self._unmerged_by_tip:
            self._unmerged_by_tip[tip] = _listed(self._common_dir, tip, f"^{self._base}")
        return self._unmerged_by_tip[tip]


def _oldest(commits: Sequence[UnmergedCommit]) -> list[str]:
    """Return the ids of the commits that have no parent among ``commits``."""
    ids = {commit.id for commit in commits}
    return [commit.id for commit in commits if ids.isdisjoint(commit.parents)]


def _listed(common_dir: str, *revisions: str, ancestors: bool = True) -> list[UnmergedCommit]:
    commits = commit_lists.describe(
        common_dir, *revisions, ancestors=ancestors, order="topological", oldest_first=True, missing="skip"
    )
    return [UnmergedCommit(commit.id, commit.parents, commit.authored, commit.subject) for commit in commits]
