"""Take a snapshot of everything in a clone that may have an unmerged change. Start at `read`.

That is its checkouts' HEADs, its recent branches, its stashes, and the commits in its reflogs. Functions may raise
`CheckoutError`.
"""

import time
from dataclasses import dataclass
from functools import cached_property

from synapse_git.base import files
from synapse_git.repo import checkout, lockable_files, operations, reflogs, refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.reflogs import LocalLog
from synapse_hub.lockable import branches
from synapse_hub.lockable.base_branches import BaseBranches
from synapse_hub.lockable.branches import RefTip, Stashed
from synapse_hub.lockable.ledger import KEPT_S
from synapse_hub.lockable.merge_bases import NO_REF, MergeBases
from synapse_hub.lockable.unmerged_commits import Diffs

# A commit's date may come from a clock that is behind ours.
_CLOCK_SLACK_S = 86_400


@dataclass(frozen=True, eq=False)
class CloneRefs:
    """The refs of the clone of ``here`` at one moment.

    Attributes:
        heads: each checkout's HEAD, by the real path of its git dir.
        tips: those HEADs, and the recent branches.
        log: the commits in the local reflogs of the last month.
        merge_bases: finds the base branch and the merge base of any of these commits.
        stamp: see `is_outdated`.
    """

    here: Checkout
    bases: BaseBranches
    heads: dict[str, RefTip]
    tips: list[RefTip]
    stashes: list[Stashed]
    log: LocalLog
    merge_bases: MergeBases
    stamp: object

    @property
    def has_main(self) -> bool:
        return self.bases.mainlines.main is not None

    @cached_property
    def created_here(self) -> set[str]:
        """The ids of the commits that were created in this clone, as opposed to fetched."""
        return {commit.id for commit in self.log.created}

    @cached_property
    def pushed_branches(self) -> set[str]:
        """The names of the remote branches to which this clone has pushed."""
        return branches.pushed(self.bases.mainlines)

    def is_outdated(self) -> bool:
        """Return true if a ref, the stash or an untracked attributes file has changed since this snapshot."""
        return _stamp(self.here) != self.stamp

    def preload_merge_bases(self) -> None:
        of_commits = [(NO_REF, commit.id) for commit in self.log.created]
        of_tips = [(tip.ref, tip.commit) for tip in self.tips]
        self.merge_bases.preload(of_commits + of_tips)


def read(here: Checkout, diffs: Diffs, oldest_change_at: float) -> CloneRefs:
    """Read the refs. A branch counts if it has a commit from the last month, or since the Unix time given."""
    # This comes first, so that a ref which moves while the others are read makes the snapshot outdated.
    stamp = _stamp(here)
    month_ago = int(time.time()) - KEPT_S
    bases = BaseBranches(here)
    common_dir = bases.mainlines.common_dir

    git_dirs = checkout.all_git_dirs(common_dir)
    heads = {git_dir: branches.head(common_dir, git_dir) for git_dir in git_dirs}
    tips = branches.tips(bases.mainlines, heads.values(), since=min(oldest_change_at - _CLOCK_SLACK_S, month_ago))
    stashes = branches.stashes(common_dir, git_dirs)
    log = reflogs.local(common_dir, [reflogs.head_ref(common_dir, git_dir) for git_dir in git_dirs], month_ago)

    may_have_change = log.commits | {tip.commit for tip in tips}
    # A change is also compared with the commits that it was made on.
    parents_and_amended = {*commit.follows for commit in log.created}
    stashed_on = {stash.head for stash in stashes}
    being_merged = {*operations.merged_heads(git_dir) for git_dir in git_dirs}
    merge_bases = MergeBases(bases, diffs, may_have_change | parents_and_amended | stashed_on | being_merged)
    return CloneRefs(here, bases, heads, tips, stashes, log, merge_bases, stamp)


def _stamp(here: Checkout) -> object:
    attributes_files = lockable_files.untracked_attributes_files(here.root, here.git_dir)
    attributes_stamps = [files.stamp(path) for path in attributes_files]
    return attributes_stamps, refs.all_refs_stamp(here.common_dir), refs.stash_stamp(here.common_dir)
