"""The local branches of a repository, and where each is checked out.

A worktree with a detached HEAD counts as a branch whose name is its absolute path. No real branch can have such a name.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Literal, NamedTuple

from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.landing.model import first_checkout, heads
from synapse_git.merging import merged_branches
from synapse_git.repo import checkout, commit_lists, git, ref_lists, reflogs, refs
from synapse_git.repo.branch_refs import FETCHED, Ref
from synapse_git.repo.checkout import Checkout

if TYPE_CHECKING:
    from synapse_git.merging.inherited_commits import UnmergedCommit

_HEADS = "refs/heads/"


class Branch(NamedTuple):
    """``root``: the worktree that has it checked out or will return to it, '' for none.

    ``upstream``: a full ref or ''.
    ``ref``: what Git calls it in any worktree, such as ``refs/heads/main`` or ``worktrees/one/HEAD``.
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
        """Is its worktree still on it, and at ``commit``? Raises: CheckoutError."""
        git_dir = checkout.at(self.root)
        return (refs.branch(git_dir) or self.root, refs.head(git_dir)) == (self.name, commit)

    @property
    def shown(self) -> str:
        return repo_paths.show(self.name)


class Pull(NamedTuple):
    """The checkout's branch ``local`` takes the fetched branch with the full name ``ref``.

    ``is_rebase``: by ``--rebase``. Then ``local`` may be detached, and ``ref`` may be any ref or a commit's id.
    """

    local: Branch
    ref: str
    is_rebase: bool = False

    @property
    def name(self) -> str:
        """Such as ``origin/main``."""
        return self.ref.removeprefix(FETCHED if self.is_fetched else _HEADS)

    @property
    def is_fetched(self) -> bool:
        return self.ref.startswith(FETCHED)


def read(here: Checkout) -> dict[str, Branch]:
    """All local branches by name. Raises: CheckoutError."""
    checkouts = git_dirs(here.common_dir)
    head_of = {root: heads.read(here, root, git_dir) for root, git_dir in checkouts.items()}
    root_of = {head.ref: root for root, head in head_of.items()}
    found = {}
    for ref, commit, root, upstream in ref_lists.local_branches(here.common_dir):
        name = ref.removeprefix(_HEADS)
        found[name] = Branch(name, commit, _files_of(root, here) or root_of.get(ref, ""), upstream, ref)
    taken = {branch.root for branch in found.values()}
    for root, git_dir in checkouts.items():
        if head_of[root].is_detached and root not in taken and (commit := refs.head(git_dir)):
            found[root] = Branch(root, commit, root, "", reflogs.head_ref(here.common_dir, git_dir))
    return found


def worktrees_of(here: Checkout, branch: Branch) -> list[str]:
    """The roots of all worktrees that have ``branch``. With ``--force``, Git allows several. Raises: CheckoutError."""
    if branch.is_detached:
        return [branch.root]
    checkouts = git_dirs(here.common_dir)
    is_bare = first_checkout.is_bare(here.common_dir)
    if here.common_dir not in checkouts.values() and not is_bare:  # a separate git dir does not name its checkout
        checkouts[_files_of(_first_as_git_names_it(here), here)] = here.common_dir
    roots = [root for root, git_dir in checkouts.items() if heads.read(here, root, git_dir).ref == branch.ref]
    if branch.root:
        roots.append(branch.root)  # last, so that its spelling wins
    return sorted({os.path.realpath(root): root for root in roots}.values())


def git_dirs(common_dir: str) -> dict[str, str]:
    """By the root of each worktree that Git lists, also if that is deleted."""
    first = first_checkout.root(common_dir)
    found = {} if first == common_dir else {first: common_dir}  # a bare repository has no files
    for git_dir in checkout.all_git_dirs(common_dir)[1:]:
        with suppress(OSError):  # it is being added or removed
            found[checkout.linked(git_dir)] = git_dir
    return found


def head_refs(common_dir: str) -> dict[str, str]:
    """By the root of each worktree: the name under which all worktrees find its HEAD."""
    return {root: reflogs.head_ref(common_dir, git_dir) for root, git_dir in git_dirs(common_dir).items()}


def tip(common_dir: str, name: str) -> str:
    """The commit of a branch, '' if there is no such branch. Raises: CheckoutError."""
    if not os.path.isabs(name):
        return git.commit_id(common_dir, _HEADS + name)
    git_dir = git_dirs(common_dir).get(name)
    return refs.head(git_dir) if git_dir else ""


def current(here: Checkout, name: str) -> Branch:
    """The branch as it is now. Raises: CheckoutError."""
    return pick(read(here), name)


def pick(branches: dict[str, Branch], name: str) -> Branch:
    """Raises: CheckoutError."""
    if found := branches.get(name):
        return found
    raise CheckoutError(f"the branch {repo_paths.show(name)} was deleted meanwhile")


def of_ref(ref: Ref, known: Mapping[str, Branch]) -> Branch:
    """A local or fetched branch, such as one side of a `Mainline`."""
    if ref.name.startswith(_HEADS) and ref.short in known:
        return known[ref.short]
    return Branch(ref.short, ref.commit, "", "", ref.name)


def is_merged(here: Checkout, branch: Branch, main: Branch) -> bool:
    """Raises: CheckoutError."""
    return merged_branches.has_changes_of(here.common_dir, main.commit, branch.commit)


def unmerged(here: Checkout, branch: Branch, main: Branch) -> list[UnmergedCommit]:
    """The commits that would land, own and inherited, oldest first. Raises: CheckoutError."""
    from synapse_git.merging import inherited_commits  # `status` starts sooner without it

    return inherited_commits.unmerged(here.common_dir, branch.ref, branch.commit, main.ref, main.commit)


def count(here: Checkout, *revisions: str, merges: Literal["too", "only", "none"] = "too") -> int:
    """Count the selected commits. A revision that is missing is left out. Raises: CheckoutError."""
    return commit_lists.count(here.common_dir, *revisions, merges=merges, missing="skip")


class Divergence(NamedTuple):
    """``behind``: main has commits that the branch lacks. ``has_merges``: among the branch's unmerged commits."""

    behind: bool
    has_merges: bool


def divergence(here: Checkout, branch: Branch, main: Branch) -> Divergence:
    """Compare two branches that have a common history. Raises: CheckoutError."""
    part = merged_branches.merged_part(here.common_dir, branch.commit, main.commit)
    merges = count(here, branch.commit, f"^{part.last}", f"^{main.commit}", merges="only")
    return Divergence(behind=part.base != main.commit, has_merges=bool(merges))


def changes(here: Checkout, *revisions: str) -> dict[str, str]:
    """Each path that differs between two commits, with Git's letter for it, such as ``A``. Raises: CheckoutError."""
    listed = git.output(here.common_dir, "diff-tree", "-r", "-z", "--name-status", "--no-renames", *revisions, "--")
    fields = listed.split("\0")[:-1]
    return dict(zip(fields[1::2], fields[::2], strict=True))


def _first_as_git_names_it(here: Checkout) -> str:
    """Git derives the path of the first checkout from its git dir, wherever the files are."""
    return os.path.realpath(here.common_dir).removesuffix("/.git")


def _files_of(root: str, here: Checkout) -> str:
    """Correct Git's path of a checkout, for a submodule or a separate git dir. '' for a bare repository."""
    if root != _first_as_git_names_it(here):
        return root
    if here.git_dir == here.common_dir:
        return here.root
    first = first_checkout.root(here.common_dir)
    if first == here.common_dir and first_checkout.is_bare(here.common_dir):
        return ""  # its HEAD names the branch, but it has no files
    return first
