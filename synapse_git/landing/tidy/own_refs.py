"""Find the commits that would go with a worktree: those of its private refs, and those in its submodules."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence

from synapse_git.landing.model.branches import Branch
from synapse_git.repo import checkout, git

_PRIVATE_REFS = ("refs/worktree/", "refs/bisect/", "refs/rewritten/")


def private_refs(branch: Branch) -> list[str]:
    """The worktree's own refs that hold something which no branch or tag has. Raises: CheckoutError."""
    found = []
    for ref in git.output(branch.root, "for-each-ref", "--format=%(refname)", *_PRIVATE_REFS).splitlines():
        others = ("--not", branch.commit, "--branches", "--tags", "--remotes")
        if git.output(branch.root, "rev-list", "--objects", "--max-count=1", ref, *others, "--"):
            found.append(ref)
    return found


def submodule_with_commits(root: str, main_root: str, submodules: Sequence[str]) -> str:
    """The name of a submodule with commits that exist nowhere else, '' for none. Raises: CheckoutError.

    ``submodules``: the paths of those that are checked out. The repositories of the others go with the worktree too.
    """
    modules = f"{checkout.at(root)}/modules"
    inner = {checkout.at(f"{root}/{path}") for path in submodules}
    for git_dir in sorted(inner.union(_repositories_in(modules))):
        name = os.path.relpath(git_dir, modules)
        if _has_own_commits(git_dir, f"{checkout.at(main_root)}/modules/{name}"):
            return name
    return ""


def _repositories_in(folder: str) -> Iterator[str]:
    for directory, folders, names in os.walk(folder):
        if "HEAD" in names and "objects" in folders:
            yield directory
            folders[:] = [name for name in folders if name == "modules"]


def _has_own_commits(git_dir: str, other_git_dir: str) -> bool:
    """Has it commits on any ref that are neither on its remotes' branches nor on a ref of the other repository?

    A tag is no proof that a commit was pushed: Git does not record where a tag came from.
    """

    def listed(repository: str, *revisions: str) -> list[str]:
        # Without --work-tree, Git fails if the submodule's directory is gone.
        return git.output(repository, "--work-tree=.", "rev-list", "--ignore-missing", *revisions, "--").split()

    unpushed = listed(git_dir, "--all", "--not", "--remotes")
    if not unpushed or not os.path.isdir(other_git_dir):
        return bool(unpushed)
    return not set(listed(other_git_dir, "--all")).issuperset(unpushed)
