"""List the local branches of a repository, find where each is checked out, and compare them.

A worktree with a detached HEAD counts as a branch whose name is the worktree's absolute path. No real branch can have
such a name.
"""

import os
from collections.abc import Mapping
from contextlib import suppress
from typing import Literal, NamedTuple

from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.landing.model import first_checkout, heads
from synapse_git.merging import merged_branches
from synapse_git.repo import checkout, commit_lists, git, ref_lists, reflogs, refs
from synapse_git.repo.branch_refs import FETCHED, LOCAL, Ref
from synapse_git.repo.checkout import Checkout
lazy from synapse_git.merging import inherited_commits
lazy from synapse_git.merging.inherited_commits import UnmergedCommit


class Branch(NamedTuple):
    """A branch, as it was at the moment when it was read.

    Attributes:
        root: the top directory of the worktree that has the branch checked out, or '' if there is none. A worktree also
            counts while it is detached and will return to the branch, as during a rebase.
        upstream: the full ref of the branch's upstream, or ''.
        ref: a name that Git resolves in any worktree, such as ``refs/heads/main`` or ``worktrees/one/HEAD``.
    """

    name: str
    commit: str
    root: str
    upstream: str
    ref: str

    @property
    def is_detached(self) -> bool:
        return os.path.isabs(self.name)

    def is_checked_out_at(self, commit: str) -> bool:
        """Return true if the branch's worktree is still on this branch, and at ``commit``. Raises: CheckoutError."""
        git_dir = checkout.at(self.root)
        return (refs.branch(git_dir) or self.root, refs.head(git_dir)) == (self.name, commit)

    @property
    def shown(self) -> str:
        return repo_paths.show(self.name)


class Pull(NamedTuple):
    """A request to update the checkout's branch from a fetched branch, as ``git pull`` does.

    Attributes:
        local: the branch to update.
        ref: the full name of the fetched branch.
        is_rebase: ``--rebase`` was given. Then ``local`` may be detached, and ``ref`` may be any ref or a commit id.
    """

    local: Branch
    ref: str
    is_rebase: bool = False

    @property
    def name(self) -> str:
        """The short form of ``ref``, such as ``origin/main``."""
        return self.ref.removeprefix(FETCHED if self.is_fetched else LOCAL)

    @property
    def is_fetched(self) -> bool:
        return self.ref.startswith(FETCHED)


def read(here: Checkout) -> dict[str, Branch]:
    """Return all local branches by name, including detached worktrees. Raises: CheckoutError."""
    checkouts = git_dirs(here.common_dir)
    head_of = {root: heads.read(here, root, git_dir) for root, git_dir in checkouts.items()}
    root_of = {head.ref: root for root, head in head_of.items()}
    by_name = {}
    for ref, commit, root, upstream in ref_lists.local_branches(here.common_dir):
        name = ref.removeprefix(LOCAL)
        by_name[name] = Branch(name, commit, _real_root(root, here) or root_of.get(ref, ""), upstream, ref)
    roots_with_branch = {branch.root for branch in by_name.values()}
    for root, git_dir in checkouts.items():
        if head_of[root].is_detached and root not in roots_with_branch and (commit := refs.head(git_dir)):
            by_name[root] = Branch(root, commit, root, "", reflogs.head_ref(here.common_dir, git_dir))
    return by_name


def worktrees_of(here: Checkout, branch: Branch) -> list[str]:
    """List the top directories of all worktrees that have ``branch`` checked out. Raises: CheckoutError.

    There can be several, because Git allows that with ``--force``.
    """
    if branch.is_detached:
        return [branch.root]
    checkouts = git_dirs(here.common_dir)
    is_bare = first_checkout.is_bare(here.common_dir)
    # With `--separate-git-dir`, Git does not record where the first checkout is, so `git_dirs` may lack it.
    if here.common_dir not in checkouts.values() and not is_bare:
        checkouts[_real_root(_first_as_git_names_it(here), here)] = here.common_dir
    roots = [root for root, git_dir in checkouts.items() if heads.read(here, root, git_dir).ref == branch.ref]
    if branch.root:
        # Two paths may lead to one directory through a symlink. The last one is kept, so append the branch's own last.
        roots.append(branch.root)
    return sorted({os.path.realpath(root): root for root in roots}.values())


def git_dirs(common_dir: str) -> dict[str, str]:
    """Map the top directory of each worktree that Git lists to its git dir. Deleted worktrees are included."""
    first = first_checkout.root(common_dir)
    by_root = {} if first == common_dir else {first: common_dir}  # a bare repository has no files
    for git_dir in checkout.all_git_dirs(common_dir)[1:]:
        # The worktree may be in the middle of being added or removed.
        with suppress(OSError):
            by_root[checkout.linked(git_dir)] = git_dir
    return by_root


def head_refs(common_dir: str) -> dict[str, str]:
    """Map each worktree's top directory to the name under which any worktree can read that worktree's HEAD."""
    return {root: reflogs.head_ref(common_dir, git_dir) for root, git_dir in git_dirs(common_dir).items()}


def tip(common_dir: str, name: str) -> str:
    """Return the commit of a branch, or '' if there is no such branch. Raises: CheckoutError."""
    if not os.path.isabs(name):
        return git.commit_id(common_dir, LOCAL + name)
    git_dir = git_dirs(common_dir).get(name)
    return refs.head(git_dir) if git_dir else ""


def current(here: Checkout, name: str) -> Branch:
    """Read the branch again, and return its current state. Raises: CheckoutError."""
    return pick(read(here), name)


def pick(branches: dict[str, Branch], name: str) -> Branch:
    """Return the branch called ``name``. Raises: CheckoutError, if it is not among ``branches``."""
    if found := branches.get(name):
        return found
    raise CheckoutError(f"the branch {repo_paths.show(name)} was deleted meanwhile")


def of_ref(ref: Ref, known: Mapping[str, Branch]) -> Branch:
    """Return the `Branch` for a local or remote-tracking ref. ``known`` has the local branches by name."""
    if ref.name.startswith(LOCAL) and ref.short in known:
        return known[ref.short]
    return Branch(ref.short, ref.commit, "", "", ref.name)


def is_merged(here: Checkout, branch: Branch, main: Branch) -> bool:
    """Return true if ``main`` has all changes of ``branch``. Raises: CheckoutError."""
    return merged_branches.has_changes_of(here.common_dir, main.commit, branch.commit)


def unmerged(here: Checkout, branch: Branch, main: Branch) -> list[UnmergedCommit]:
    """List the commits that would land, oldest first. Raises: CheckoutError.

    The list includes commits that the branch has inherited from other unmerged branches.
    """
    return inherited_commits.unmerged(here.common_dir, branch.ref, branch.commit, main.ref, main.commit)


def count(here: Checkout, *revisions: str, merges: Literal["too", "only", "none"] = "too") -> int:
    """Count the selected commits. A revision that is missing is left out. Raises: CheckoutError."""
    return commit_lists.count(here.common_dir, *revisions, merges=merges, missing="skip")


class Divergence(NamedTuple):
    """How a branch differs from main.

    Attributes:
        behind: main has commits that the branch lacks.
        has_merges: at least one of the branch's unmerged commits is a merge commit.
    """

    behind: bool
    has_merges: bool


def divergence(here: Checkout, branch: Branch, main: Branch) -> Divergence:
    """Compare two branches that have a common history. Raises: CheckoutError."""
    part = merged_branches.merged_part(here.common_dir, branch.commit, main.commit)
    # `part.base` is Git's merge base. `part.last` is the last merged commit, which is a later one after a squash merge.
    merges = count(here, branch.commit, f"^{part.last}", f"^{main.commit}", merges="only")
    return Divergence(behind=part.base != main.commit, has_merges=bool(merges))


def changes(here: Checkout, *revisions: str) -> dict[str, str]:
    """Map each path that differs between two commits to Git's status letter, such as ``A``. Raises: CheckoutError."""
    listed = git.output(here.common_dir, "diff-tree", "-r", "-z", "--name-status", "--no-renames", *revisions, "--")
    fields = listed.split("\0")[:-1]
    return dict(zip(fields[1::2], fields[::2], strict=True))


def _first_as_git_names_it(here: Checkout) -> str:
    """Return the path that Git reports for the first checkout.

    Git derives that path from the git dir, even if the files are somewhere else.
    """
    return os.path.realpath(here.common_dir).removesuffix("/.git")


def _real_root(root: str, here: Checkout) -> str:
    """Return the real top directory of the checkout that Git reports as ``root``, or '' for a bare repository.

    The two differ for the first checkout of a submodule, or of a repository with a separate git dir.
    """
    if root != _first_as_git_names_it(here):
        return root
    if here.git_dir == here.common_dir:
        return here.root
    first = first_checkout.root(here.common_dir)
    if first == here.common_dir and first_checkout.is_bare(here.common_dir):
        # A bare repository's HEAD names a branch, but no files are checked out.
        return ""
    return first
