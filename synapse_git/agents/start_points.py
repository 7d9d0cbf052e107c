"""Where a branch and the stash stood when a call began. That tells whether a half-run call may be repeated."""

from __future__ import annotations

from typing import NamedTuple

from synapse_git.repo import git, refs
from synapse_git.repo.checkout import Checkout


class StartPoint(NamedTuple):
    """``branch`` was at the commit ``tip``, and ``stash`` was the newest stash entry. Each may be ''."""

    common_dir: str = ""
    branch: str = ""
    tip: str = ""
    stash: str = ""

    def was_taken_back(self) -> bool:
        """Has the branch or the stash lost that commit? The same ``reset HEAD~1`` or ``pop`` would then take another.

        Raises: CheckoutError.
        """
        if self.stash and self.stash not in refs.stash(self.common_dir):
            return True
        if not self.branch or not self.tip:
            return False
        listing = ("rev-list", "--max-count=1", "--ignore-missing", self.tip, "--not", f"refs/heads/{self.branch}")
        return bool(git.output(self.common_dir, *listing, "--"))


def of(here: Checkout) -> StartPoint:
    """Raises: CheckoutError."""
    newest_stash = next(iter(refs.stash(here.common_dir)), "")
    return StartPoint(here.common_dir, refs.branch(here.git_dir), refs.head(here.git_dir), newest_stash)
