"""Find out whether a repository and its submodules are to be observed for lockable files. Start at `CloneFinder.find`.

A "repository" is the common git dir of a clone. Each of its submodules is observed as a clone of its own.

No Git process is started for a clone without the attribute ``lockable``, with one exception: in a team, the remote's
main branch is searched for the attribute once after each fetch. Functions may raise `SynapseError` and `OSError`.
"""

import os
from collections.abc import Callable, Iterator
from typing import NamedTuple

from synapse_git.base import layout
from synapse_git.repo import checkout, checkout_ids, lockable_files, settings, unused_worktrees
from synapse_git.repo.checkout import Checkout


class FoundClone(NamedTuple):
    """A clone or submodule to observe. ``here`` is any of its checkouts, and ``key`` is its `clone_key`."""

    key: str
    here: Checkout
    has_lockable: bool


class CloneFinder(NamedTuple):
    """Finds the clones of the project ``namespace``.

    Attributes:
        open_checkout: returns the checkout at a root.
        all_clones: also find the clones that have no lockable files.
    """

    namespace: str
    open_checkout: Callable[[str], Checkout]
    is_team: bool
    all_clones: bool

    def find(self, repository: str, *, has_lockable_change: bool) -> Iterator[FoundClone]:
        """Yield a repository's clone and then its submodules, as far as they are to be observed.

        With ``has_lockable_change`` the clone counts as having lockable files, since the attribute may be only on a
        branch that is not checked out now.
        """
        roots = _roots_by_git_dir(repository)
        if not roots:
            return
        with_attribute = _roots_with_attribute(roots)
        submodule_roots = sorted(with_attribute.difference(roots.values()))
        is_in_checkout = any(root in with_attribute for root in roots.values())
        has_attribute = is_in_checkout or self._is_on_remote(repository) or has_lockable_change
        if not (has_attribute or submodule_roots or self.all_clones):
            return

        here = self.open_checkout(next(iter(roots.values())))
        if not here.installed() or here.namespace() != self.namespace:
            return
        is_enabled = settings.LOCKABLE.is_on(here.settings)
        has_lockable = is_enabled and has_attribute
        if has_lockable or self.all_clones:
            yield FoundClone(clone_key(here), here, has_lockable)
        if is_enabled:
            yield from self._submodules(submodule_roots)

    def _is_on_remote(self, repository: str) -> bool:
        return self.is_team and lockable_files.is_used_on_remote(repository)

    def _submodules(self, roots: list[str]) -> list[FoundClone]:
        """Return each submodule's clone once, even if several worktrees have checked it out."""
        checkouts = [self.open_checkout(root) for root in roots]
        # Only a submodule has a prefix, which is its path in the outermost checkout.
        by_key = {clone_key(here): here for here in checkouts if here.prefix}
        return [FoundClone(key, here, has_lockable=True) for key, here in by_key.items()]


def _roots_with_attribute(roots: dict[str, str]) -> set[str]:
    """Return the roots of the checkouts and of their submodules that have the attribute. Skip unused worktrees."""
    found = set[str]()
    for git_dir, root in roots.items():
        if not unused_worktrees.is_unused(git_dir):
            found.update(lockable_files.roots_using(root, git_dir))
    return found


def _roots_by_git_dir(repository: str) -> dict[str, str]:
    """Return the roots of those checkouts of a repository that exist on the disk."""
    roots = {}
    for git_dir in checkout.all_git_dirs(repository):
        root = _root_of(git_dir)
        if root and os.path.isdir(git_dir):
            roots[git_dir] = root
    return roots


def _root_of(git_dir: str) -> str | None:
    """Return the root of a checkout, or None if it is bare or its folder is missing."""
    root = checkout.work_tree(git_dir, os.environ)
    return None if root == git_dir else root


# ---- a clone's identity ----


def clone_key(here: Checkout) -> str:
    """Identify a clone in a way that survives a move of its folder: as ``ID .``, or as ``ID modules/art``.

    ``ID`` belongs to the outermost repository, and is created if that has none yet.
    """
    outer = here.outer.common_dir
    identity = checkout_ids.lookup(outer, "repository") or checkout_ids.ensure(outer, "repository")
    git_dir_in_outer = os.path.relpath(os.path.realpath(here.common_dir), os.path.realpath(outer))
    return f"{identity} {git_dir_in_outer}"


def is_at(key: str, repository: str) -> bool:
    """Return true if the clone with this `clone_key` is still at ``repository``, and has a checkout."""
    if not os.path.isdir(repository):
        return False
    if not any(_root_of(git_dir) for git_dir in checkout.all_git_dirs(repository)):
        return False
    if not layout.has_guard(repository):
        # `uninstall` removes the clone's id too, so take it for the same clone.
        return True
    identity, _, _git_dir = key.partition(" ")
    return identity == checkout_ids.lookup(repository, "repository")
