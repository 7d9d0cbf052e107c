"""Find the base branch of a clone's commits, and their merge bases with it. Start at `MergeBases.of`.

A "base" is the long-lived branch, such as main or a release branch, that a commit will be merged into. Methods may
raise `CheckoutError`.
"""

from collections.abc import Collection

from synapse_git.repo.bases import Bases
from synapse_hub.lockable.base_branches import BaseBranches
from synapse_hub.lockable.clone_places import BaseBranch
from synapse_hub.lockable.unmerged_commits import BasedCommit, Diffs, UnmergedCommits

NO_REF = ""
"""Stands for the ref of a commit that is not read as the tip of a branch."""


class MergeBases:
    """Answers for ``commits`` and their ancestors, whose history it reads once for each base."""

    def __init__(self, branches: BaseBranches, diffs: Diffs, commits: Collection[str]) -> None:
        self._branches = branches
        self._diffs = diffs
        self._commits = commits
        self._bases = Bases(branches.mainlines)
        self._unmerged_by_base: dict[BaseBranch, UnmergedCommits] = {}

    def of(self, ref: str, commit: str) -> BasedCommit | None:
        """Return a commit with its base, or None if the two share no history. ``ref`` may be `NO_REF`."""
        # Several long-lived branches may fit. The most likely one comes first.
        possible_bases = tuple(branch.name for branch in self._bases.of(ref, commit).lines)
        base = self._branches.named(possible_bases[0])
        unmerged = self._not_in(base)
        merge_base = unmerged.fork(commit)
        return BasedCommit(commit, merge_base, base, possible_bases, unmerged) if merge_base else None

    def preload(self, refs_and_commits: Collection[tuple[str, str]]) -> None:
        """Prepare many calls of `of` with few Git processes."""
        self._bases.preload(refs_and_commits)

    def _not_in(self, base: BaseBranch) -> UnmergedCommits:
        if base not in self._unmerged_by_base:
            common_dir = self._branches.mainlines.common_dir
            self._unmerged_by_base[base] = UnmergedCommits(common_dir, self._diffs, base.commit, self._commits)
        return self._unmerged_by_base[base]
