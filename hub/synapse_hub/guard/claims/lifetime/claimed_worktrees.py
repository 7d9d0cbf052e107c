"""Poll every worktree that has a claim, to detect that its ``HEAD`` has moved or that it has been removed."""

import os
import time
from contextlib import suppress

from synapse_git.base import files, repo_paths
from synapse_git.base.errors import SynapseError
from synapse_git.repo import checkout, checkout_ids, refs
from synapse_hub.guard.claims.lifetime.after_commit import AfterCommit
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.service.services import Services

# How long a worktree's directory may be missing before its claims end. If it was only renamed without Git, the next
# command that runs in it finds it again.
_MOVED_S = 5.0
_FULL_POLL_S = 20.0


class ClaimedWorktrees:
    def __init__(self, services: Services, checkouts: Checkouts, after_commit: AfterCommit) -> None:
        self._services = services
        self._checkouts = checkouts
        self._after_commit = after_commit
        # The ids of the worktrees whose poll is still running or hangs.
        self._polling = set[str]()
        # When each worktree's directory was first found missing.
        self._missing: dict[str, float] = {}
        # For each worktree whose HEAD had not moved at the last poll: its git dir, and its `_cheap_stamp` at that time.
        self._unmoved: dict[str, tuple[str, object]] = {}

    def poll(self) -> None:
        """Poll each claimed worktree once.

        Call this in a new thread each time. If a worktree's disk hangs, later calls skip it until it responds.
        """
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
        unmoved = self._unmoved.pop(tree, None)
        if unmoved and unmoved[1] == _cheap_stamp(root, unmoved[0]):
            self._unmoved[tree] = unmoved
            return
        if self._is_removed(tree, root, common_dir):
            self._after_commit.claim_ends.end_all_in(tree)
        git_dir = checkout.at(root)
        stamp = _cheap_stamp(root, git_dir)
        self._services.checkouts.branches[tree] = checkout.branch(git_dir)
        if self._after_commit.has_moved(git_dir):
            self._after_commit.check_head(self._checkouts.at(root))
        elif tree not in self._missing and not refs.uses_reftable(git_dir):
            self._unmoved[tree] = git_dir, stamp

    def _is_removed(self, tree: str, root: str, common_dir: str) -> bool:
        """Return true if the worktree is missing, and either Git has forgotten it or it has been gone for a while."""
        if os.path.lexists(root + "/.git") or not os.path.isdir(common_dir):
            self._missing.pop(tree, None)
            return False
        since = self._missing.setdefault(tree, time.monotonic())
        known = (checkout_ids.lookup(git_dir, "worktree") for git_dir in checkout.all_git_dirs(common_dir))
        return tree not in (f"wt:{identity}" for identity in known) or since < time.monotonic() - _MOVED_S


def _cheap_stamp(root: str, git_dir: str) -> object:
    """Return a value that usually changes when HEAD moves or the worktree is removed.

    Git creates a lock file to move HEAD, which changes the git dir's mtime. In case that misses a move, the value also
    changes every `_FULL_POLL_S` seconds, which forces a full poll.
    """
    return files.written_at(git_dir), os.path.lexists(f"{root}/.git"), time.monotonic() // _FULL_POLL_S
