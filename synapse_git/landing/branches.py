"""The local branches of a repository: which one is main, and where each is checked out."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import files, repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.checkout import Checkout

_HEADS = "refs/heads/"
_ORIGIN = "refs/remotes/origin/"
_USUAL_MAINS = ("main", "master", "trunk", "develop")
_MAX_REF_BYTES = 8192


class Branch(NamedTuple):
    """``root``: the worktree that has it checked out or is rebasing it, '' for none. ``upstream``: a full ref or ''."""

    name: str
    commit: str
    root: str
    upstream: str

    @property
    def ref(self) -> str:
        return _HEADS + self.name

    @property
    def shown(self) -> str:
        return repo_paths.show(self.name)


def read(here: Checkout) -> dict[str, Branch]:
    """All local branches by name. Raises: CheckoutError."""
    form = "%(refname)%00%(objectname)%00%(worktreepath)%00%(upstream)%00"
    rebasing = _being_rebased(here)
    found = {}
    for row in git.output(here.common_dir, "for-each-ref", f"--format={form}", _HEADS).split("\0\n"):
        if row:
            ref, commit, root, upstream = row.split("\0")[:4]
            name = ref.removeprefix(_HEADS)
            found[name] = Branch(name, commit, _files_of(root, here) or rebasing.get(ref, ""), upstream)
    return found


def current(here: Checkout, name: str) -> Branch:
    """The branch as it is now. Raises: CheckoutError."""
    return pick(read(here), name)


def pick(branches: dict[str, Branch], name: str) -> Branch:
    """Raises: CheckoutError."""
    if found := branches.get(name):
        return found
    raise CheckoutError(f"the branch {repo_paths.show(name)} was deleted meanwhile")


def main_name(here: Checkout, branches: dict[str, Branch]) -> str:
    """Origin's default branch, else one with a usual name, else that of the first checkout. Raises: CheckoutError.

    Among usual names, that of the first checkout wins.
    """
    default = git.output(here.common_dir, "symbolic-ref", "--quiet", f"{_ORIGIN}HEAD", ok=(0, 1))
    first = refs.branch(here.common_dir)
    usual = sorted(_USUAL_MAINS, key=lambda name: name != first)
    for name in (default.removeprefix(_ORIGIN), *usual, first):
        if name in branches:
            return name
    raise CheckoutError("there is no main branch. Name the branch to land on: synapse-git land --into BRANCH")


def count(here: Checkout, *revisions: str) -> int:
    """How many commits ``git rev-list`` finds. Raises: CheckoutError."""
    return int(git.output(here.common_dir, "rev-list", "--count", "--ignore-missing", *revisions, "--"))


class Divergence(NamedTuple):
    """``behind``: main has commits that the branch lacks. The others are about the branch's own commits."""

    behind: bool
    has_merges: bool
    unrelated: bool


def divergence(here: Checkout, branch: Branch, main: Branch) -> Divergence:
    """Raises: CheckoutError."""
    options = ("--left-right", "--boundary", "--parents", f"{main.commit}...{branch.commit}", "--")
    rows = git.output(here.common_dir, "rev-list", *options).splitlines()
    return Divergence(
        behind=any(row.startswith("<") for row in rows),
        has_merges=any(row.startswith(">") and row.count(" ") > 1 for row in rows),
        unrelated=not any(row.startswith("-") for row in rows),
    )


def changes(here: Checkout, *revisions: str) -> dict[str, str]:
    """Each path that differs between two commits, with Git's letter for it, such as ``A``. Raises: CheckoutError."""
    listed = git.output(here.common_dir, "diff-tree", "-r", "-z", "--name-status", "--no-renames", *revisions, "--")
    fields = listed.split("\0")[:-1]
    return dict(zip(fields[1::2], fields[::2], strict=True))


def _files_of(root: str, here: Checkout) -> str:
    """For a submodule or a separate git dir Git names that directory instead of the checkout."""
    if root != os.path.realpath(here.common_dir):
        return root
    return here.root if here.git_dir == here.common_dir else checkout.work_tree(here.common_dir, os.environ)


def _being_rebased(here: Checkout) -> dict[str, str]:
    """HEAD is detached during a rebase, so Git lists no worktree for the branch."""
    found = {}
    for git_dir in checkout.every(here.common_dir):
        for folder in ("rebase-merge", "rebase-apply"):
            with suppress(OSError):
                ref = os.fsdecode(files.read(f"{git_dir}/{folder}/head-name", _MAX_REF_BYTES)).removesuffix("\n")
                found[ref] = checkout.work_tree(git_dir, os.environ)
    return found
