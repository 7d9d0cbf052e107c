"""Read a clone's branches, stashes and unmerged commits at one moment. Start at `CloneRefs`.

Methods may raise `CheckoutError`.
"""

import os
import time
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from functools import cache, cached_property
from typing import NamedTuple

from synapse_git.base import texts
from synapse_git.base.bounded import trim
from synapse_git.claimed_work import file_changes
from synapse_git.claimed_work.file_changes import Change, Span
from synapse_git.client.base_versions import CheckoutBase
from synapse_git.repo import (
    ancestry,
    branch_refs,
    checkout,
    commit_lists,
    git,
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
from synapse_git.repo.mainlines import Mainlines
from synapse_git.repo.remotes import RemoteBranch
from synapse_hub.lockable.changes import BaseBranch
from synapse_hub.lockable.ledger import KEPT_S

_DAY_S = 86_400
_MAX_CACHED_DIFFS = 20_000


class Diffs:
    """The files in which two commits differ. The answers stay true, so they outlive a `CloneRefs`."""

    def __init__(self, common_dir: str) -> None:
        self._repository = git.offline(common_dir)
        self._known: dict[Span, dict[str, Change]] = {}

    def load(self, spans: Iterable[Span]) -> None:
        """Answer many questions with one Git process."""
        unknown = {(old, new) for old, new in spans if old != new and (old, new) not in self._known}
        trim(self._known, _MAX_CACHED_DIFFS)
        self._known |= file_changes.in_spans(self._repository, unknown)

    def between(self, old: str, new: str) -> dict[str, Change]:
        if old != new and (old, new) not in self._known:
            self.load([(old, new)])
        return self._known.get((old, new), {})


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


class UnmergedCommits:
    """The commits of ``tips`` that the commit ``base`` lacks."""

    def __init__(self, common_dir: str, diffs: Diffs, base: str, tips: Collection[str]) -> None:
        self._common_dir = common_dir
        self._diffs = diffs
        self._base = base
        self._commits = {one.id: one for one in commit_lists.describe(common_dir, *tips, f"^{base}", missing="skip")}
        self._forks: dict[str, str] = {}
        self.history_by_path = cache(self._history_by_path)

    def fork(self, commit: str) -> str:
        """Return the merge base of a commit with the base, or '' if they share no commit."""
        line = []
        while commit in self._commits and commit not in self._forks:
            line.append(commit)
            parents = self._commits[commit].parents
            if len(parents) == 1:
                commit = parents[0]
            else:
                self._forks[commit] = ancestry.merge_base(self._common_dir, commit, self._base)
        fork = self._forks.get(commit, commit)
        self._forks |= dict.fromkeys(line, fork)
        return fork

    def _history_by_path(self, tips: tuple[str, ...]) -> dict[str, list[Commit]]:
        """Return the unmerged commits that ``tips`` contain, by the files that they change."""
        found, waiting = dict[str, Commit](), [*tips]
        while waiting:
            commit = self._commits.get(waiting.pop())
            if commit and commit.id not in found:
                found[commit.id] = commit
                waiting += commit.parents
        return self._by_changed_path(found.values())

    def _by_changed_path(self, commits: Iterable[Commit]) -> dict[str, list[Commit]]:
        spans = {commit: self.span(commit.id) for commit in commits if self.fork(commit.id)}
        self._diffs.load(spans.values())
        grouped = defaultdict[str, list[Commit]](list)
        for commit, span in spans.items():
            for path in self._diffs.between(*span):
                grouped[path].append(commit)
        return dict(grouped)

    def span(self, commit: str) -> Span:
        """Return the span with the changes of a commit. A merge may have changed any file of its branch."""
        parents = self._commits[commit].parents if commit in self._commits else ()
        return parents[0] if len(parents) == 1 else self.fork(commit), commit

    @cached_property
    def recent_by_path(self) -> dict[str, list[Commit]]:
        """The commits of the last month, by the files that they change."""
        since = time.time() - KEPT_S
        return self._by_changed_path(commit for commit in self._commits.values() if commit.committed_at > since)


class BasedCommit(NamedTuple):
    """A ``commit``, and its merge base ``fork`` with the long-lived branch ``base``.

    ``bases`` names all branches that it may be meant for. ``commits`` has what ``base`` lacks.
    """

    commit: str
    fork: str
    base: BaseBranch
    bases: tuple[str, ...]
    commits: UnmergedCommits


class CloneBases:
    """The long-lived branches of the clone of ``here``. ``base`` takes the name of one, and returns a `BaseBranch`."""

    def __init__(self, here: Checkout) -> None:
        self._here = here
        common_dir = os.path.realpath(here.common_dir)
        self.mainlines = Mainlines(common_dir, branch_refs.read(common_dir, LOCAL, FETCHED))
        self._teams_remotes = team_remotes.names(here, self.mainlines) if here.project() else []
        self.base = cache(self._find_base)

    def _find_base(self, name: str) -> BaseBranch:
        """Return the branch in which a change for the long-lived branch ``name`` counts as merged."""
        main = self.mainlines.main
        if main is None:
            raise git.GitFailed(f"{self._here.root} has no main branch")
        line = self.mainlines.by_name.get(name, main)
        if self._teams_remotes:
            on_remote = RemoteBranch(self._teams_remotes[0], line.name)
            ref = prefetches.tip(self.mainlines, on_remote)
            # The team has not seen a long-lived branch that is only here. Its changes still have to reach main.
            if not ref and not line.is_main:
                return self.base(main.name)
            found = CheckoutBase(ref or line.published, on_remote)
        else:
            ref = self.mainlines.target(line, by_pr=remotes.uses_pull_requests(self._here.settings))
            found = CheckoutBase(prefetches.newest(self.mainlines, ref), self.mainlines.remote_branch(ref.name))
        return BaseBranch(line.name, found.ref.commit, texts.safe(found.ref.short), found.command)


class CloneRefs(CloneBases):
    """The refs of the clone of ``here``. A branch that is older than the Unix time ``oldest`` is left out.

    Attributes:
        tips: the checkouts' HEADs and the branches. An old branch cannot have a version that was made later.
        heads: each checkout's HEAD, by the real path of its git dir.
        log: the commits of the local reflogs in the last month.
        created: the ids of those that were created here.
    """

    def __init__(self, here: Checkout, diffs: Diffs, oldest: float) -> None:
        super().__init__(here)
        self._diffs = diffs
        common_dir, month_ago = self.mainlines.common_dir, int(time.time()) - KEPT_S
        self._bases = Bases(self.mainlines)
        self._unmerged = cache(self._find_unmerged)

        git_dirs = checkout.all_git_dirs(common_dir)
        self.heads = {git_dir: self._head(git_dir) for git_dir in git_dirs}
        since = min(oldest - _DAY_S, month_ago)
        branches = [ref for ref in self.mainlines.refs.values() if ref.committed_at > since and not ref.leads_to]
        by_ref = {ref.name: RefTip(ref.name, ref.commit) for ref in branches}
        by_ref |= {tip.ref: tip for tip in self.heads.values() if tip.commit}
        self.tips = [*by_ref.values()]
        self.stashes = [*self._stashes(git_dirs)]
        self.log = reflogs.local(common_dir, [reflogs.head_ref(common_dir, one) for one in git_dirs], month_ago)
        self.created = {commit.id for commit in self.log.created}

    def start(self, ref: str, commit: str) -> BasedCommit | None:
        """Find the base of a commit. Return None if the two share no commit. ``ref`` may be ''."""
        names = tuple(line.name for line in self._bases.of(ref, commit).lines)
        base = self.base(names[0])
        commits = self._unmerged(base)
        fork = commits.fork(commit)
        return BasedCommit(commit, fork, base, names, commits) if fork else None

    def load_bases(self, refs_and_commits: Collection[tuple[str, str]]) -> None:
        """Prepare many calls of `start` at once."""
        self._bases.preload(refs_and_commits)

    @cached_property
    def pushed_branches(self) -> set[str]:
        """The names of the remote branches to which this clone has pushed."""
        pushed = {ref.removeprefix(FETCHED) for ref, _ in reflogs.pushes(self._here.common_dir)}
        return {self.mainlines.name_of(FETCHED + ref) for ref in pushed}

    def _head(self, git_dir: str) -> RefTip:
        branch = refs.branch(git_dir)
        ref = LOCAL + branch if branch else reflogs.head_ref(self.mainlines.common_dir, git_dir)
        # A worktree that is being made has a HEAD of zeros.
        commit = refs.head(git_dir)
        return RefTip(ref, commit if commit.strip("0") else "", git_dir)

    def _stashes(self, git_dirs: Iterable[str]) -> Iterator[Stashed]:
        # What `--autostash` has put aside is not in the stash's list.
        entries = [*refs.stash(self._here.common_dir), *[*operations.autostashes(one) for one in git_dirs]]
        for entry in commit_lists.describe(self._here.common_dir, *entries, ancestors=False) if entries else ():
            head, *index_and_untracked = entry.parents
            yield Stashed(head, entry.committed_at, (entry.id, *index_and_untracked[:1]), entry.parents[2:])

    def _find_unmerged(self, base: BaseBranch) -> UnmergedCommits:
        commits = self.log.commits | {tip.commit for tip in self.tips} | {stash.head for stash in self.stashes}
        commits.update(*map(operations.merged_heads, self.heads))
        commits.update(*(commit.follows for commit in self.log.created))
        return UnmergedCommits(self._here.common_dir, self._diffs, base.commit, commits)
