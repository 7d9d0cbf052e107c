"""Find this machine's clones of a project, and open their checkouts.

A clone is named by its common dir: the git dir that all of its worktrees share.
"""

import os
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from synapse_git.repo import checkout
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.service.services import Services


@dataclass(eq=False)
class LocalClones:
    _services: Services
    _checkouts: Checkouts

    def of_project(self, namespace: str) -> list[str]:
        """List the common dirs of a project's clones. Some may have been deleted."""
        worktrees = self._services.hub.state.worktrees.values()
        return sorted({worktree.repository for worktree in worktrees if worktree.namespace == namespace})

    def checkouts(self, git_dirs: Iterable[str]) -> Iterator[Checkout]:
        """Yield the checkouts of those ``git_dirs`` that still have one."""
        for git_dir in filter(os.path.isdir, git_dirs):
            root = checkout.work_tree(git_dir, os.environ)
            if root != git_dir:
                yield self._checkouts.at(root)

    def first_checkout(self, git_dirs: Iterable[str]) -> Checkout | None:
        return next(self.checkouts(git_dirs), None)

    def one_checkout_each(self, common_dirs: Iterable[str]) -> Iterator[Checkout]:
        """Yield one checkout of each clone that still has one."""
        for common_dir in common_dirs:
            if here := self.first_checkout(checkout.all_git_dirs(common_dir)):
                yield here
