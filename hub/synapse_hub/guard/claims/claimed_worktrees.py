"""Poll every worktree that has a claim: has its ``HEAD`` moved, or is it gone?"""

from __future__ import annotations

import os
import time
from contextlib import suppress

from synapse_git.base import files, repo_paths
from synapse_git.base.errors import SynapseError
from synapse_git.repo import checkout, checkout_ids, refs
from synapse_hub.guard.claims.after_commit import AfterCommit
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.service.services import Services

# A worktree that was renamed, and not by Git, is found again at the next command in it.
_MOVED_S = 5.0
_FULL_POLL_S = 20.0


class ClaimedWorktrees:
    def __init__(self, services: Services, checkouts: Checkouts, after_commit: AfterCommit) -> None:
        self._services = services
        self._checkouts = checkouts
        self._after_commit = after_commit
        # Trees whose poll is running, or hangs.
        self._polling = set[str]()
        # When each worktree's directory was first found missing.
        self._missing: dict[str, float] = {}
        # By tree, where the last poll found HEAD unmoved: the git dir, and its `_cheap_stamp` then.
        self._resting: dict[str, tuple[str, object]] = {}

    def poll(self) -> None:
        """Call it in a new thread each time. A worktree whose disk hangs is skipped until it answers."""
        claimed = self._services.claims.worktrees()
        for tree, entry in self._services.hub.state.worktrees.items():
            if tree not in claimed or tree in self._polling:
                continue
            self._polling.add(tree)
            root = os.fsdecode(repo_paths.to_bytes(repo_paths.from_wire(entry.root)))
            with suppress(SynapseError, OSError):  # it may be gone, or cannot be read now
                self._poll(tree, root, entry.repository)
            self._polling.discard(tree)

    def _poll(self, tree: str, root: str, common_dir: str) -> None:
        resting = self._resting.pop(tree, None)
        if resting and resting[1] == _cheap_stamp(root, resting[0]):
            self._resting[tree] = resting
            return
        if self._is_removed(tree, root, common_dir):
            self._after_commit.claim_ends.end_all_in(tree)
        git_dir = checkout.at(root)
        stamp = _cheap_stamp(root, git_dir)
        self._services.checkouts.branches[tree] = checkout.branch(git_dir)
        if self._after_commit.has_moved(git_dir):
            self._after_commit.check_head(self._checkouts.at(root))
        elif tree not in self._missing and not refs.uses_reftable(git_dir):
            self._resting[tree] = git_dir, stamp

    def _is_removed(self, tree: str, root: str, common_dir: str) -> bool:
        """Is it a worktree that its repository does not know any more, or that has been missing for a while?"""
        if os.path.lexists(root + "/.git") or not os.path.isdir(common_dir):
            self._missing.pop(tree, None)
            return False
        since = self._missing.setdefault(tree, time.monotonic())
        known = (checkout_ids.lookup(git_dir, "worktree") for git_dir in checkout.all_git_dirs(common_dir))
        return tree not in (f"wt:{identity}" for identity in known) or since < time.monotonic() - _MOVED_S


def _cheap_stamp(root: str, git_dir: str) -> object:
    """Git locks HEAD to move it, which changes the git dir's mtime. What that misses is found by the next full poll."""
    return files.written_at(git_dir), os.path.lexists(f"{root}/.git"), time.monotonic() // _FULL_POLL_S
