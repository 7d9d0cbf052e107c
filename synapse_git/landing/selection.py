"""Find the branches that the user means."""

from __future__ import annotations

import os

from synapse_git.base import repo_paths
from synapse_git.base.errors import UsageError
from synapse_git.landing.model import heads
from synapse_git.landing.model.branches import Branch
from synapse_git.repo.checkout import Checkout


def named(known: dict[str, Branch], name: str, directory: str) -> Branch:
    """The branch of this name, or that of the worktree with this name or path. Raises: UsageError.

    A relative path starts at ``directory``.
    """
    if branch := find(known, name, directory):
        return branch
    shown = repo_paths.show(name)
    raise UsageError(f"there is no local branch {shown}. See: git branch    For worktrees: git worktree list")


def find(known: dict[str, Branch], name: str, directory: str) -> Branch | None:
    """`named`, with None for no such branch."""
    if branch := known.get(name) or known.get(name.removeprefix("refs/heads/")):
        return branch
    root = os.path.realpath(os.path.join(directory, name))
    at_path = [branch for branch in known.values() if branch.root and os.path.realpath(branch.root) == root]
    fitting = at_path or [branch for branch in known.values() if os.path.basename(branch.root) == name]
    return fitting[0] if len(fitting) == 1 else None


def pulling_branch(here: Checkout, known: dict[str, Branch], name: str) -> Branch | None:
    """The branch of this checkout, if ``name`` is its upstream on a remote. A local branch of that name comes first."""
    if name in known:
        return None
    current = known.get(heads.read(here, here.root, here.git_dir).ref.removeprefix("refs/heads/"))
    if current is None or not current.upstream.startswith("refs/remotes/"):
        return None
    is_named = current.upstream in (name, f"refs/{name}", f"refs/remotes/{name}")
    return current if is_named or name.lower() in ("@{u}", "@{upstream}") else None


def own_branch(here: Checkout, known: dict[str, Branch], main: str) -> str:
    """The name of the branch in the current worktree. Raises: UsageError, if that is main or has no commit."""
    head = heads.read(here, here.root, here.git_dir)
    name = head.ref.removeprefix("refs/heads/")
    if head.is_detached and name not in known and (detached := find(known, here.root, here.root)):
        name = detached.name
    if name in known and name != main:
        return name
    what = f"this is the checkout of {repo_paths.show(main)}" if name == main else "this worktree has no commit yet"
    raise UsageError(f"{what}. Name a branch: synapse-git land BRANCH    Or land all: synapse-git land --all")
