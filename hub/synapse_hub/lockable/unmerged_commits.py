"""Read the commits that a base branch lacks: their merge bases, and the files that they change.

A commit's "fork" is its merge base with the base branch. Start at `UnmergedCommits`. Methods may raise `CheckoutError`.
"""

import time
from collections import defaultdict
from collections.abc import Collection, Iterable
from functools import cache, cached_property
from typing import NamedTuple

from synapse_git.base.bounded import trim
from synapse_git.claimed_work import file_changes
from synapse_git.claimed_work.file_changes import Change, Span
from synapse_git.repo import ancestry, commit_lists, git
from synapse_git.repo.commit_lists import Commit
from synapse_hub.lockable.clone_places import BaseBranch
from synapse_hub.lockable.ledger import KEPT_S

_MAX_CACHED_DIFFS = 20_000


class Diffs:
    """The files in which two commits differ. The answers stay true, so they are cached across passes."""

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
        # A commit with one parent has the merge base of that parent. So Git is asked only about merges and roots.
        walked = []
        while commit in self._commits and commit not in self._forks:
            parents = self._commits[commit].parents
            if len(parents) != 1:
                self._forks[commit] = ancestry.merge_base(self._common_dir, commit, self._base)
                break
            walked.append(commit)
            commit = parents[0]
        has_reached_base = commit not in self._commits
        fork = commit if has_reached_base else self._forks[commit]
        self._forks |= dict.fromkeys(walked, fork)
        return fork

    def _history_by_path(self, tips: tuple[str, ...]) -> dict[str, list[Commit]]:
        """Return the unmerged commits that ``tips`` contain, by the files that they change."""
        found: dict[str, Commit] = {}
        waiting = [*tips]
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
        """Return the two commits whose diff has the changes of a commit."""
        parents = self._commits[commit].parents if commit in self._commits else ()
        if len(parents) == 1:
            return parents[0], commit
        # A merge may have changed any file of its branch.
        return self.fork(commit), commit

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
