"""Record the state of the branch and the stash when a tool call begins, to tell whether the call can be repeated.

Say ``git commit && git push`` is refused at the push. The commit has been made, so repeating the whole call would fail.
Comparing the repository with the call's `StartPoint` reveals that.
"""

import os
from collections.abc import Iterable
from typing import NamedTuple

from synapse_git.base import digests
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
lazy from synapse_git.repo import commit_lists, ref_lists

# These commands can add or delete a ref without moving HEAD. Listing all refs takes a Git process, so that is done only
# for calls with one of these commands.
_REF_COMMANDS = ("git branch", "git tag", "git worktree")


class StartPoint(NamedTuple):
    """The state of a checkout when a tool call began. Each field may be ''.

    Attributes:
        tip: the commit at which ``branch`` was.
        stash: the newest stash entry.
        ref_names: a digest of the names of all branches and tags, or '' if they were not listed.
    """

    common_dir: str = ""
    branch: str = ""
    tip: str = ""
    stash: str = ""
    git_dir: str = ""
    ref_names: str = ""

    def has_changed(self) -> bool:
        """Return true if any part of the recorded state has changed. Raises: CheckoutError.

        Repeating the same ``git commit`` or ``git switch -c`` would then fail.
        """
        # The git dir is missing if the call has no checkout.
        if not self.git_dir:
            return self.was_taken_back()
        return self != _read(self.common_dir, self.git_dir, lists_refs=bool(self.ref_names))

    def was_taken_back(self) -> bool:
        """Return true if the branch has lost the commit ``tip``, or the stash has lost the entry ``stash``.

        Repeating the same ``git reset HEAD~1`` or ``git stash pop`` would then remove another commit or entry.

        Raises: CheckoutError.
        """
        if self.stash and self.stash not in refs.stash(self.common_dir):
            return True
        if not self.branch or not self.tip:
            return False
        # Look for commits that `tip` has and the branch now lacks.
        return not commit_lists.is_empty(self.common_dir, self.tip, f"^refs/heads/{self.branch}", missing="skip")


def of(here: Checkout, commands: Iterable[str]) -> StartPoint:
    """Read the start point of a call with these ``commands``, such as ``git tag``. Raises: CheckoutError."""
    lists_refs = any(command.startswith(_REF_COMMANDS) for command in commands)
    return _read(here.common_dir, here.git_dir, lists_refs=lists_refs)


def _read(common_dir: str, git_dir: str, *, lists_refs: bool) -> StartPoint:
    newest_stash = next(iter(refs.stash(common_dir)), "")
    ref_names = ""
    if lists_refs:
        names = "\n".join(ref_lists.tips(common_dir, "refs/heads", "refs/tags"))
        ref_names = digests.of("sha256", os.fsencode(names)).hex()
    return StartPoint(common_dir, refs.branch(git_dir), refs.head(git_dir), newest_stash, git_dir, ref_names)
