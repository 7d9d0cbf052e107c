"""Resolve the arguments of `land` to branches.

In each function, ``known`` maps the names of the local branches to the branches.
"""

import os

from synapse_git.base import repo_paths
from synapse_git.base.errors import UsageError
from synapse_git.landing.model import heads
from synapse_git.landing.model.branches import Branch, Pull
from synapse_git.repo import git, mainlines, ref_lists
from synapse_git.repo.branch_refs import FETCHED
from synapse_git.repo.checkout import Checkout

_UPSTREAM = ("@{u}", "@{upstream}")


def named(known: dict[str, Branch], name: str, directory: str) -> Branch:
    """Return the branch called ``name``, or the branch of the worktree with that name or path. Raises: UsageError.

    A relative path starts at ``directory``.
    """
    if branch := find(known, name, directory):
        return branch
    shown = repo_paths.show(name)
    raise UsageError(f"there is no local branch {shown}. See: git branch    For worktrees: git worktree list")


def find(known: dict[str, Branch], name: str, directory: str) -> Branch | None:
    """Like `named`, but return None if there is no such branch."""
    if branch := known.get(name) or known.get(name.removeprefix("refs/heads/")):
        return branch
    root = os.path.realpath(os.path.join(directory, name))
    at_path = [branch for branch in known.values() if branch.root and os.path.realpath(branch.root) == root]
    matches = at_path or [branch for branch in known.values() if os.path.basename(branch.root) == name]
    return matches[0] if len(matches) == 1 else None


def pull(here: Checkout, known: dict[str, Branch], name: str) -> Pull | None:
    """Return the pull that ``land NAME`` asks for, as in ``land origin/main``. Raises: CheckoutError.

    Return None if ``name`` does not ask for a pull. A local branch of that name takes precedence.
    """
    if name in known:
        return None
    current = known.get(heads.read(here, here.root, here.git_dir).ref.removeprefix("refs/heads/"))
    if current is None:
        return None
    if name.lower() in _UPSTREAM:
        return Pull(current, current.upstream) if current.upstream.startswith(FETCHED) else None
    ref = FETCHED + name.removeprefix("refs/").removeprefix("remotes/")
    if ref == current.upstream:
        return Pull(current, ref)
    long_lived_branches = mainlines.read(here.common_dir)
    if not git.commit_id(here.root, ref) or find(known, name, here.root):
        return None
    # A pull runs no tests, so it must not be used to bring a feature into main. Apart from its upstream, a long-lived
    # branch may pull only its own copy on a remote. `of_ref` returns the long-lived branch that a local or remote ref
    # belongs to, or None.
    long_lived = long_lived_branches.of_ref(current.ref)
    return Pull(current, ref) if long_lived in (None, long_lived_branches.of_ref(ref)) else None


def rebase(here: Checkout, known: dict[str, Branch], base: str) -> Pull:
    """Return the rebase that ``land --rebase BASE`` asks for. Raises: UsageError, CheckoutError.

    ``base`` is interpreted as Git would interpret it.
    """
    current = known.get(_current_name(here, known))
    if current is None:
        raise UsageError("this worktree has no commit yet, so there is nothing to rebase")
    # Resolve `@{upstream}` ourselves, because Git cannot do so while a rebase is stopped.
    ref = current.upstream if base.lower() in _UPSTREAM else ref_lists.full_name(here.root, base)
    if not ref.startswith("refs/"):
        ref = git.commit_id(here.root, base)
    if not ref:
        raise UsageError(f"there is no branch or commit {repo_paths.show(base)}. See: git branch --all")
    return Pull(current, ref, is_rebase=True)


def own_branch(here: Checkout, known: dict[str, Branch], main: str) -> str:
    """Return the name of the current worktree's branch. Raises: UsageError, if it is main or has no commit."""
    name = _current_name(here, known)
    if name in known and name != main:
        return name
    what = f"this is the checkout of {repo_paths.show(main)}" if name == main else "this worktree has no commit yet"
    raise UsageError(f"{what}. Name a branch: synapse-git land BRANCH    Or land all: synapse-git land --all")


def _current_name(here: Checkout, known: dict[str, Branch]) -> str:
    head = heads.read(here, here.root, here.git_dir)
    name = head.ref.removeprefix("refs/heads/")
    if head.is_detached and name not in known and (detached := find(known, here.root, here.root)):
        return detached.name
    return name
