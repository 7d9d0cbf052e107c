"""Find the commits that would be lost if a worktree were removed.

Git deletes a worktree's private refs, and the repositories of its submodules, along with the worktree.
"""

import os
from collections.abc import Iterator, Sequence
from itertools import pairwise

from synapse_git.landing.model.branches import Branch
from synapse_git.repo import checkout, commit_lists, git, ref_lists, reflogs

_PRIVATE_REFS = ("refs/worktree/", "refs/bisect/", "refs/rewritten/")


def private_refs(branch: Branch) -> list[str]:
    """List the worktree's private refs that reach objects which no branch or tag has. Raises: CheckoutError."""
    found = []
    for ref in ref_lists.tips(branch.root, *_PRIVATE_REFS):
        others = ("--not", branch.commit, "--branches", "--tags", "--remotes")
        if commit_lists.has_objects(branch.root, ref, *others):
            found.append(ref)
    return found


def submodule_with_commits(root: str, main_root: str, submodules: Sequence[str]) -> tuple[str, str] | None:
    """Find a submodule with commits that may exist nowhere else. Return its name and its newest such commit, or None.

    ``submodules`` has the paths of the checked-out submodules. The repositories of the other submodules are checked
    too, since they are also deleted with the worktree. Raises: CheckoutError.
    """
    modules = f"{checkout.at(root)}/modules"
    checked_out_git_dirs = {checkout.at(f"{root}/{path}") for path in submodules}
    for git_dir in sorted(checked_out_git_dirs.union(_repositories_in(modules))):
        name = os.path.relpath(git_dir, modules)
        if commits := _own_commits(git_dir, f"{checkout.at(main_root)}/modules/{name}"):
            return name, commits[0]
    return None


def _repositories_in(folder: str) -> Iterator[str]:
    """Yield the git dirs below ``folder``, including those of nested submodules."""
    for directory, folders, names in os.walk(folder):
        if "HEAD" in names and "objects" in folders:
            yield directory
            folders[:] = [name for name in folders if name == "modules"]


def _own_commits(git_dir: str, other_git_dir: str) -> list[str]:
    """List the commits in ``git_dir`` that are on no remote branch and on no ref of ``other_git_dir``, newest first.

    A tag does not prove that a commit was pushed, because Git does not record where a tag came from.
    """
    # A submodule's HEAD is usually detached. If somebody commits there and then runs `git submodule update`, only the
    # reflog still has that commit.
    log = reflogs.described(_submodule(git_dir), "HEAD")
    left_behind = [commit.id for (_, later), (commit, how) in pairwise(log) if _is_left_behind(how, later)]
    unpushed = commit_lists.ids(_submodule(git_dir), "--all", *left_behind, "--not", "--remotes", missing="skip")
    if not unpushed or not os.path.isdir(other_git_dir):
        return unpushed
    elsewhere = set(commit_lists.ids(_submodule(other_git_dir), "--all", missing="skip"))
    return [commit for commit in unpushed if commit not in elsewhere]


def _is_left_behind(message: str, next_message: str) -> bool:
    """Return true if these consecutive reflog messages show a new commit, and then a checkout."""
    return message.startswith(("commit", "cherry-pick")) and next_message.startswith("checkout:")


def _submodule(git_dir: str) -> git.Access:
    # Without --work-tree, Git fails if the submodule's directory is gone.
    return git.Access(git.scrubbed(os.environ), ("-C", git_dir, "--work-tree=."))
