"""Show all changes, committed or not, that a branch has and its target branch lacks. This only reads.

The ``of_…`` functions choose what to compare, and `patch` produces the diff.
"""

import os
from collections.abc import Callable, Sequence
from contextlib import closing
from typing import NamedTuple

from synapse_git.base.errors import CheckoutError
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns import whereabouts
from synapse_git.changes.turns.whereabouts import LastPlace
from synapse_git.changes.uncommitted import patches
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage.store import Store
from synapse_git.landing import selection
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Branch
from synapse_git.merging import merged_branches
from synapse_git.repo import ancestry, bases, checkout, git, refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GitObjects, TreeEntry


class Comparison(NamedTuple):
    """A branch, and what to compare it with.

    Attributes:
        branch: its name is '' if it stands for a worktree with a detached HEAD.
        main: the branch that it will be merged into.
        base: its last merged commit, or ''.
    """

    branch: Branch
    main: Branch
    base: str


def of_worktree(here: Checkout, root: str) -> Comparison:
    """Return the comparison for whatever is checked out at ``root``. Raises: CheckoutError.

    ``here`` may be any checkout of the same repository.
    """
    known, root = branches.read(here), os.path.realpath(root)
    checked_out = (branch for branch in known.values() if branch.root and os.path.realpath(branch.root) == root)
    return _compare(here, next(checked_out, None) or Branch("", refs.head(checkout.at(root)), root, "", ""), known)


def of_branch(here: Checkout, name: str) -> Comparison | None:
    """Return the comparison for a branch, or None if there is no such branch. Raises: CheckoutError."""
    known = branches.read(here)
    return _compare(here, known[name], known) if name in known else None


def of_named(here: Checkout, name: str, directory: str) -> Comparison | None:
    """Like `of_branch`, but also accept a worktree's name, or its path relative to ``directory``."""
    known = branches.read(here)
    branch = selection.find(known, name, directory)
    return _compare(here, branch, known) if branch else None


def of_agent(store: Store, here: Checkout, agent: str) -> Comparison | None:
    """Return the comparison for a branch on which the agent has made changes. Raises: CheckoutError.

    The branch of ``here`` is preferred, and then the most recent branch. Main is chosen only if there is no other
    branch. Return None if none of those branches exists any more.
    """
    # Search the worktrees of the agent's last session first, and then those with its uncommitted changes.
    with_uncommitted = (
        LastPlace(root, "") for root in whereabouts.with_lines(store, here.common_dir, written_by(agent))
    )
    places = dict.fromkeys((*whereabouts.last_places(store, agent), *with_uncommitted))
    on_main = None
    for root, name in sorted(places, key=lambda place: place.root != os.path.realpath(here.root)):
        if whereabouts.is_worktree_of(here.common_dir, root):
            comparison: Comparison | None = of_worktree(here, root)
        else:
            # If the directory is still a checkout, such as a submodule, its branch is not in this repository.
            comparison = None if os.path.lexists(f"{root}/.git") else of_branch(here, name)
        if comparison and comparison.branch != comparison.main:
            return comparison
        on_main = on_main or comparison
    return on_main


def _compare(here: Checkout, branch: Branch, known: dict[str, Branch]) -> Comparison:
    if not known:
        raise CheckoutError("there is no branch with a commit yet. To see what is uncommitted: synapse-git diff")
    # `line` is the long-lived branch that the branch will most likely be merged into.
    line = bases.read(here.common_dir).of(branch.ref, branch.commit).line
    main = branches.of_ref(line.local or line.published, known)
    # Consider both the local and the remote-tracking main. A branch on top of origin/main has commits that the local
    # main lacks, but they are not the branch's own.
    main_tips = [ref.commit for ref in reversed(line.refs)]
    base = ancestry.merge_base(here.common_dir, branch.commit, *main_tips) if branch.commit else ""
    for commit in main_tips if base else ():
        part = merged_branches.merged_part(here.common_dir, branch.commit, commit)
        # If main got some commits by a squash or a rebase, start after the last of them.
        if part.is_rewritten and ancestry.contains(here.common_dir, part.last, base):
            base = part.last
    return Comparison(branch._replace(name="") if branch.is_detached else branch, main, base)


def patch(
    store: Store,
    here: Checkout,
    comparison: Comparison,
    options: Sequence[str] = patches.TO_READ,
    wanted: Callable[[str], bool] = lambda _: True,
) -> bytes:
    """Return a patch of the branch's commits and of everybody's uncommitted changes in its worktree.

    The uncommitted changes are those that the edit history has last recorded.

    Args:
        options: options for ``git diff-tree``.
        wanted: returns true for the paths to include.

    Raises: CheckoutError.
    """
    branch, _, base = comparison
    has_worktree = bool(branch.root) and os.path.lexists(f"{branch.root}/.git")
    root = os.path.realpath(branch.root if has_worktree else here.root)
    # The edit history's id of the worktree, or 0 if it has none or the branch has no worktree.
    worktree_id = next((worktree.id for worktree in store.worktrees() if has_worktree and worktree.root == root), 0)
    with closing(GitObjects(here.common_dir)) as objects:
        work = CheckoutChanges(store, worktree_id, WorkingTree(root, checkout.at(root), objects))
        files = [file for file in work.files() if wanted(file.path)]
        paths = {*filter(wanted, _committed_paths(work.tree, base, branch.commit)), *(file.path for file in files)}

        def entries(commit: str) -> dict[str, TreeEntry]:
            return {path: entry for path in paths if (entry := index.file_at(work.tree, commit, path))}

        return patches.onto(work, entries(base), entries(branch.commit), files, options)


def _committed_paths(tree: WorkingTree, base: str, commit: str) -> list[str]:
    if base:
        return tree.between(base, commit)
    listed = index.run(tree.root, ["ls-tree", "-r", "-z", "--name-only", commit], {}) if commit else b""
    return git.fields(listed)
