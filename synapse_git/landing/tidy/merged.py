"""Find the branches and worktrees that are merged, as of the last fetch.

`status` shows them, and `tidy` removes them. A branch also counts as merged if its base got the changes by a squash or
a rebase. Start reading at `find`.
"""

from collections.abc import Collection

from synapse_git.landing.model import own_commits
from synapse_git.landing.model.branches import Branch
from synapse_git.merging import merged_branches
from synapse_git.merging.merged_cache import MergedPart
from synapse_git.repo import commit_lists, ref_lists
from synapse_git.repo.bases import BaseReason, Bases
from synapse_git.repo.mainlines import Mainline


class Graph:
    """The commits that any of ``heads`` has and ``base`` lacks.

    A single Git process lists them for all heads. Raises: CheckoutError.
    """

    def __init__(self, common_dir: str, heads: Collection[str], base: str) -> None:
        self._common_dir = common_dir
        self.base = base
        wanted = set(heads) - {"", base}
        listed = commit_lists.describe(common_dir, *wanted, f"^{base}", missing="skip") if wanted else []
        self.commits = {commit.id: commit for commit in listed}

    def ahead(self, head: str) -> set[str]:
        """Return the commits of ``head`` that ``base`` lacks."""
        seen, waiting = set[str](), [head]
        while waiting:
            commit = waiting.pop()
            if commit in self.commits and commit not in seen:
                seen.add(commit)
                waiting += self.commits[commit].parents
        return seen

    def unmerged(self, head: str) -> set[str]:
        """Return the commits of `ahead`, except those that ``base`` got by a squash or a rebase.

        Raises: CheckoutError.
        """
        ahead = self.ahead(head)
        if not ahead or self.is_on_top(head):
            return ahead
        return ahead - self.ahead(merged_branches.merged_part(self._common_dir, head, self.base).last)

    def is_on_top(self, head: str) -> bool:
        """Return true if ``head`` contains ``base`` and has further commits."""
        return any(self.base in self.commits[commit].parents for commit in self.ahead(head))


def by_base(known: Bases, candidates: Collection[Branch]) -> dict[Mainline, list[Branch]]:
    """Group branches by their base, which is the long-lived branch that they lead to. Raises: CheckoutError.

    A branch whose base is not clear is in several groups. A long-lived branch is in no group.
    """
    known.preload([(branch.ref, branch.commit) for branch in candidates])
    groups: dict[Mainline, list[Branch]] = {}
    for branch in candidates:
        base = known.of(branch.ref, branch.commit)
        for mainline in base.lines if base.why is not BaseReason.ITSELF else ():
            groups.setdefault(mainline, []).append(branch)
    return groups


def find(common_dir: str, candidates: Collection[Branch], graph: Graph) -> set[str]:
    """Return the names of the ``candidates`` whose changes are all in ``graph.base``. Raises: CheckoutError."""
    # The base also contains a new branch that has no commits yet. Such a branch does not count as merged.
    contained = [branch for branch in candidates if branch.commit not in graph.commits]
    names = own_commits.having_any(common_dir, contained)
    for branch in candidates:
        has_diverged = branch.commit in graph.commits and not graph.is_on_top(branch.commit)
        if has_diverged and _as_merged(common_dir, branch, graph.base):
            names.add(branch.name)
    return names


def partly_taken_back(common_dir: str, branch: Branch, main: str) -> MergedPart | None:
    """Return the merged part of a merged branch if ``main`` has since reverted some of its changes, or else None.

    Raises: CheckoutError.
    """
    part = _as_merged(common_dir, branch, main)
    return part if part and part.taken_back else None


def _as_merged(common_dir: str, branch: Branch, main: str) -> MergedPart | None:
    """Return how ``main`` got the whole branch, or None if it did not. ``last`` is the last merged commit."""
    part = merged_branches.merged_part(common_dir, branch.commit, main)
    if part.last == branch.commit:
        return part
    # Reviewers may have added commits to the branch on the remote before it was merged. So try the upstream too.
    if not branch.upstream.startswith("refs/remotes/"):
        return None
    for reviewed in ref_lists.tips(common_dir, branch.upstream, containing=[branch.commit]).values():
        if reviewed != branch.commit:
            part = merged_branches.merged_part(common_dir, reviewed, main)
            if part.last == reviewed:
                return part
    return None
