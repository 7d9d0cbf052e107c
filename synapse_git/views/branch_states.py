"""The branch of each worktree: how far it is ahead of main, and how its last landing ended.

All of it is in the shared git dir, so a worktree on a slow disk delays nothing here.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from synapse_git.base import files, repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.landing import branches, results, state
from synapse_git.landing.results import Result
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.checkout import Checkout

_OPERATIONS = {
    "rebase-merge": "rebasing",
    "rebase-apply": "rebasing",
    "MERGE_HEAD": "merging",
    "CHERRY_PICK_HEAD": "picking",
    "REVERT_HEAD": "reverting",
}


class BranchState(NamedTuple):
    """``branch``: '' for a detached HEAD. ``ahead``: its commits that main lacks. ``operation``: such as rebasing.

    ``subject``: that of its last commit, if it is ahead.
    """

    branch: str = ""
    head: str = ""
    is_main: bool = False
    ahead: int = 0
    operation: str = ""
    landing: Result | None = None
    subject: str = ""

    @property
    def has_landed(self) -> bool:
        return bool(self.landing and not self.landing.failure and self.landing.tip == self.head)

    @property
    def has_failed(self) -> bool:
        """Did its last landing fail, with no commit since?"""
        return bool(self.landing and self.landing.failure and self.landing.tip == self.head)

    def document(self) -> dict[str, Any]:
        """`{head, main, ahead, operation, subject, landing}`.

        ``landing``: null, or `{landed, current, into, at, detail}`.
        """
        landing = self.landing and {
            "landed": not self.landing.failure,
            "current": self.landing.tip == self.head,
            "into": repo_paths.show(self.landing.into),
            "at": int(self.landing.at),
            "detail": texts.said(self.landing.failure, most=None),
        }
        known = {"head": self.head, "main": self.is_main, "ahead": self.ahead, "operation": self.operation}
        return known | {"subject": texts.said(self.subject), "landing": landing}


class _Commit(NamedTuple):
    parents: list[str]
    subject: str


def read(common_dir: str) -> dict[str, BranchState]:
    """By the root of each worktree that Git lists, also if that is deleted. Raises: CheckoutError."""
    first = Checkout(checkout.work_tree(common_dir, os.environ), common_dir, common_dir, {})
    git_dirs = {} if first.root == common_dir else {first.root: common_dir}  # a bare repository has no files
    for git_dir in checkout.every(common_dir)[1:]:
        with suppress(OSError):  # it is being added or removed
            git_dirs[checkout.linked(git_dir)] = git_dir
    known = branches.read(first)
    # During a rebase HEAD is detached, and only this list knows the branch.
    names = {branch.root: name for name, branch in known.items()}
    heads = {root: refs.head(git_dir) for root, git_dir in git_dirs.items()}
    main = _main(first, known)
    commits = _commits_ahead(common_dir, {*heads.values()} - {"", main.commit}, main.commit) if main else {}
    landings = _last_landings(first)
    states = {}
    for root, git_dir in git_dirs.items():
        name = refs.branch(git_dir) or names.get(root, "")
        head, is_main = heads[root], bool(main and name == main.name)
        subject = commits[head].subject if head in commits else ""
        branch = BranchState(name, head, is_main, _reachable(head, commits), subject=subject)
        operation = next((word for marker, word in _OPERATIONS.items() if refs.exists(git_dir, marker)), "")
        states[root] = _with_landing(branch._replace(operation=operation), landings.get(name))
    return states


def stamp(common_dir: str) -> object:
    """Changes whenever `read` may give something else. It starts no process."""
    git_dirs = checkout.every(common_dir)
    moves = [(refs.stamp(git_dir), files.written_at(git_dir)) for git_dir in git_dirs]
    return git_dirs, moves, refs.branches_stamp(common_dir), files.written_at(results.path(common_dir))


def _main(first: Checkout, known: dict[str, branches.Branch]) -> branches.Branch | None:
    try:
        return known[branches.main_name(first, known)]
    except CheckoutError:  # nothing is committed yet
        return None


def _with_landing(branch: BranchState, landing: Result | None) -> BranchState:
    """Leave out a result that says nothing about the branch any more, such as that of an earlier one of its name."""
    if landing is None:
        return branch
    matters = bool(branch.ahead) if landing.failure else landing.tip == branch.head
    return branch._replace(landing=landing) if matters else branch


def _last_landings(first: Checkout) -> dict[str, Result]:
    """By branch. Release 0.3 kept only failures."""
    landings = {}
    with suppress(CheckoutError):
        for name, failure in state.read(first).failures.items():
            landings[name] = Result(name, "main", failure.commit, failure.at, failure.detail)
    return landings | {result.branch: result for result in results.read(first.common_dir)}


def _commits_ahead(common_dir: str, heads: Collection[str], main: str) -> dict[str, _Commit]:
    """By id. One Git process lists those of all heads."""
    if not heads:
        return {}
    options = "--no-commit-header", "--format=%H %P%x00%s", "--ignore-missing"
    commits = {}
    for line in filter(None, git.output(common_dir, "rev-list", *options, *heads, f"^{main}", "--").split("\n")):
        ids, _, subject = line.partition("\0")
        commit, *parents = ids.split()
        commits[commit] = _Commit(parents, subject)
    return commits


def _reachable(head: str, commits: Mapping[str, _Commit]) -> int:
    seen, waiting = set[str](), [head]
    while waiting:
        commit = waiting.pop()
        if commit in commits and commit not in seen:
            seen.add(commit)
            waiting += commits[commit].parents
    return len(seen)
