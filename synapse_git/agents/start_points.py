"""Where a branch and the stash stood when a call began. That tells whether a half-run call may be repeated."""

from __future__ import annotations

import os
from collections.abc import Iterable
from typing import NamedTuple

from synapse_git.base import digests
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout

# These add or delete a ref while HEAD stays. Listing the refs takes a process, which other calls are spared.
_REF_COMMANDS = ("git branch", "git tag", "git worktree")


class StartPoint(NamedTuple):
    """``branch`` was at the commit ``tip``, and ``stash`` was the newest stash entry. Each may be ''.

    ``ref_names``: a digest of the names of all branches and tags, or '' if they were not listed.
    """

    common_dir: str = ""
    branch: str = ""
    tip: str = ""
    stash: str = ""
    git_dir: str = ""
    ref_names: str = ""

    def has_changed(self) -> bool:
        """Has anything moved since? The same ``commit`` or ``switch -c`` would then fail. Raises: CheckoutError."""
        if not self.git_dir:  # an earlier hub has stored it, or the call has no checkout
            return self.was_taken_back()
        return self != _read(self.common_dir, self.git_dir, lists_refs=bool(self.ref_names))

    def was_taken_back(self) -> bool:
        """Has the branch or the stash lost that commit? The same ``reset HEAD~1`` or ``pop`` would then take another.

        Raises: CheckoutError.
        """
        if self.stash and self.stash not in refs.stash(self.common_dir):
            return True
        if not self.branch or not self.tip:
            return False
        from synapse_git.repo import commit_lists  # `claim` starts sooner without it

        return not commit_lists.is_empty(self.common_dir, self.tip, f"^refs/heads/{self.branch}", missing="skip")


def of(here: Checkout, commands: Iterable[str]) -> StartPoint:
    """Read the start point of a call with these ``commands``, such as ``git tag``. Raises: CheckoutError."""
    lists_refs = any(command.startswith(_REF_COMMANDS) for command in commands)
    return _read(here.common_dir, here.git_dir, lists_refs=lists_refs)


def _read(common_dir: str, git_dir: str, *, lists_refs: bool) -> StartPoint:
    newest_stash = next(iter(refs.stash(common_dir)), "")
    ref_names = ""
    if lists_refs:
        from synapse_git.repo import ref_lists  # `claim` starts sooner without it

        names = "\n".join(ref_lists.tips(common_dir, "refs/heads", "refs/tags"))
        ref_names = digests.of("sha256", os.fsencode(names)).hex()
    return StartPoint(common_dir, refs.branch(git_dir), refs.head(git_dir), newest_stash, git_dir, ref_names)
