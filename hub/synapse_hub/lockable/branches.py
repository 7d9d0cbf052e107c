"""Read a clone's branches and stashes at one moment, and find the base branch of each. Start at `CloneRefs`.

A "base" is a long-lived branch, such as main or a release branch, that changes are merged into. Methods may
raise `CheckoutError`.
"""

import os
import time
from collections.abc import Iterable
from functools import cache, cached_property
from typing import NamedTuple

from synapse_git.base import files, texts
from synapse_git.client.base_versions import CheckoutBase
from synapse_git.repo import (
    branch_refs,
    checkout,
    commit_lists,
    git,
    lockable_files,
    operations,
    prefetches,
    reflogs,
    refs,
    remotes,
    team_remotes,
)
from synapse_git.repo.bases import Bases
from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.commit_lists import Commit
from synapse_git.repo.mainlines import Mainline, Mainlines
from synapse_git.repo.remotes import RemoteBranch
from synapse_hub.lockable.changes import BaseBranch, ClonePlace, Where
from synapse_hub.lockable.ledger import KEPT_S
from synapse_hub.lockable.unmerged_commits import BasedCommit, Diffs, UnmergedCommits

NO_REF = ""
"""Stands for the ref of a commit that is not read as the tip of a branch."""

# A commit's date may come from a clock that is behind ours.
_CLOCK_SLACK_S = 86_400


class RefTip(NamedTuple):
    """A branch or a detached HEAD. ``git_dir`` is that of the checkout that has it, or ''."""

    ref: str
    commit: str
    git_dir: str = ""


class Stashed(NamedTuple):
    """A stash entry, which was made ``at`` a Unix time on the commit ``head``.

    ``trees`` are its commits of the files and of the index. ``untracked`` has its commit of untracked files, if any.
    """

    head: str
    at: float
    trees: tuple[str, ...]
    untracked: tuple[str, ...]

    @classmethod
    def of(cls, entry: Commit) -> Stashed:
        # An entry's parents are HEAD, the index and, after `git stash -u`, the untracked files.
        head, index, untracked = entry.parents[0], entry.parents[1:2], entry.parents[2:]
        return cls(head, entry.committed_at, trees=(entry.id, *index), untracked=untracked)


class CloneBases:
    """The long-lived branches of the clone of ``here``. ``base`` takes the name of one, and returns a `BaseBranch`."""

    def __init__(self, here: Checkout) -> None:
        self.here = here
        common_dir = os.path.realpath(here.common_dir)
        self.mainlines = Mainlines(common_dir, branch_refs.read(common_dir, LOCAL, FETCHED))
        self._teams_remotes = team_remotes.names(here, self.mainlines) if here.project() else []
        self.base = cache(self._find_base)

    def _find_base(self, name: str) -> BaseBranch:
        """Return the branch in which a change for the long-lived branch ``name`` counts as merged."""
        main = self.mainlines.main
        if main is None:
            raise git.GitFailed(f"{self.here.root} has no main branch")
        mainline = self.mainlines.by_name.get(name, main)
        if not self._teams_remotes:
            return self._base_without_team(mainline)
        on_remote = RemoteBranch(self._teams_remotes[0], mainline.name)
        fetched = prefetches.tip(self.mainlines, on_remote)
        if not fetched and not mainline.is_main:
            # The team has not seen a long-lived branch that is only here. Its changes still have to reach main.
            return self.base(main.name)
        return _base_branch(mainline, CheckoutBase(fetched or mainline.published, on_remote))

    def _base_without_team(self, mainline: Mainline) -> BaseBranch:
        """Return the branch that the user merges into. With pull requests, that is the remote's."""
        target = self.mainlines.target(mainline, by_pr=remotes.uses_pull_requests(self.here.settings))
        newest = prefetches.newest(self.mainlines, target)
        return _base_branch(mainline, CheckoutBase(newest, self.mainlines.remote_branch(target.name)))


def _base_branch(mainline: Mainline, base: CheckoutBase) -> BaseBranch:
    return BaseBranch(mainline.name, base.ref.commit, shown=texts.safe(base.ref.short), command=base.command)


class CloneRefs(CloneBases):
    """The refs of the clone of ``here``. ``oldest`` is the Unix time of the oldest version that the caller looks for.

    Attributes:
        tips: the checkouts' HEADs, and the branches that are recent enough to have such a version.
        heads: each checkout's HEAD, by the real path of its git dir.
        log: the commits of the local reflogs in the last month.
        created: the ids of those that were created here.
    """

    def __init__(self, here: Checkout, diffs: Diffs, oldest: float) -> None:
        # This comes first, so that a ref which moves while the others are read makes the result outdated.
        self._stamp = _stamp(here)
        super().__init__(here)
        self._diffs = diffs
        common_dir = self.mainlines.common_dir
        month_ago = int(time.time()) - KEPT_S
        self._bases = Bases(self.mainlines)
        self._unmerged = cache(self._find_unmerged)

        git_dirs = checkout.all_git_dirs(common_dir)
        self.heads = {git_dir: self._head(git_dir) for git_dir in git_dirs}
        # The last month's branches always count, since the caller may yet find versions in that month's commits.
        self.tips = self._tips(since=min(oldest - _CLOCK_SLACK_S, month_ago))
        self.stashes = self._stashes(git_dirs)
        self.log = reflogs.local(common_dir, [reflogs.head_ref(common_dir, one) for one in git_dirs], month_ago)
        self.created = {commit.id for commit in self.log.created}

    def is_outdated(self) -> bool:
        """Return true if a ref, the stash or an untracked attributes file has changed since these refs were read."""
        return _stamp(self.here) != self._stamp

    def start(self, ref: str, commit: str) -> BasedCommit | None:
        """Find the base of a commit. Return None if the two share no commit. ``ref`` may be `NO_REF`."""
        names = tuple(line.name for line in self._bases.of(ref, commit).lines)
        base = self.base(names[0])
        commits = self._unmerged(base)
        fork = commits.fork(commit)
        return BasedCommit(commit, fork, base, names, commits) if fork else None

    def preload_bases(self) -> None:
        """Prepare the calls of `start` for all created commits and all tips at once."""
        created = [(NO_REF, commit.id) for commit in self.log.created]
        self._bases.preload(created + [(tip.ref, tip.commit) for tip in self.tips])

    def place(self, where: Where, tip: RefTip, start: BasedCommit, in_checkout: Checkout | None) -> ClonePlace:
        """Describe the place of a change. If no checkout has ``tip``, the place is assigned to ``here``."""
        here = in_checkout or self.here
        return ClonePlace(
            where=where,
            repository=os.path.realpath(here.outer.common_dir),
            root=os.path.realpath(here.root),
            worktree=here.tree(create=True),
            prefix=here.prefix,
            git_dir=tip.git_dir,
            branch=self.mainlines.name_of(tip.ref),
            commit=start.commit,
            base=start.base,
        )

    @cached_property
    def pushed_branches(self) -> set[str]:
        """The names of the remote branches to which this clone has pushed."""
        pushed = {ref.removeprefix(FETCHED) for ref, _ in reflogs.pushes(self.here.common_dir)}
        return {self.mainlines.name_of(FETCHED + ref) for ref in pushed}

    def _head(self, git_dir: str) -> RefTip:
        branch = refs.branch(git_dir)
        ref = LOCAL + branch if branch else reflogs.head_ref(self.mainlines.common_dir, git_dir)
        # A worktree that is being made has a HEAD of zeros.
        commit = refs.head(git_dir)
        return RefTip(ref, commit if commit.strip("0") else "", git_dir)

    def _tips(self, since: float) -> list[RefTip]:
        """List the branches with a commit after the Unix time ``since``, and all HEADs."""
        by_ref = {}
        for ref in self.mainlines.refs.values():
            is_symbolic = bool(ref.leads_to)
            if ref.committed_at > since and not is_symbolic:
                by_ref[ref.name] = RefTip(ref.name, ref.commit)
        # A HEAD replaces the entry of its branch, since it also names the checkout.
        by_ref |= {head.ref: head for head in self.heads.values() if head.commit}
        return list(by_ref.values())

    def _stashes(self, git_dirs: Iterable[str]) -> list[Stashed]:
        common_dir = self.here.common_dir
        entries = list(refs.stash(common_dir))
        # What `--autostash` has put aside is not in the stash's list.
        for git_dir in git_dirs:
            entries += operations.autostashes(git_dir)
        if not entries:
            return []
        return [Stashed.of(entry) for entry in commit_lists.describe(common_dir, *entries, ancestors=False)]

    def _find_unmerged(self, base: BaseBranch) -> UnmergedCommits:
        """Read what ``base`` lacks of all commits that a change may be in, or rest on."""
        tips = {tip.commit for tip in self.tips}
        stashed_on = {stash.head for stash in self.stashes}
        being_merged = {*operations.merged_heads(git_dir) for git_dir in self.heads}
        parents_and_amended = {*commit.follows for commit in self.log.created}
        commits = self.log.commits | tips | stashed_on | being_merged | parents_and_amended
        return UnmergedCommits(self.here.common_dir, self._diffs, base.commit, commits)


def _stamp(here: Checkout) -> object:
    attributes_files = lockable_files.untracked_attributes_files(here.root, here.git_dir)
    attributes_stamps = [files.stamp(path) for path in attributes_files]
    return attributes_stamps, refs.all_refs_stamp(here.common_dir), refs.stash_stamp(here.common_dir)
