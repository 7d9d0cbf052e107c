"""Find the checkouts that the hub watches even if nobody seems to work there, since any save may be urgent.

Either their attributes name ``lockable``, or a colleague's explicit claim counts in them.
"""

import os
import threading
from contextlib import suppress

from synapse_git.base import os_paths
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.errors import SynapseError
from synapse_git.repo import checkout, lockable_files, settings, unused_worktrees
from synapse_hub.core.events import WorktreeRegistered
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.service.services import Services
from synapse_hub.service.team.colleagues_claims import reported
from synapse_hub.service.worktrees import GUARD


class LockableCheckouts:
    def __init__(self, services: Services, checkouts: Checkouts) -> None:
        self._services = services
        self._checkouts = checkouts
        self._polling = threading.Lock()

    def poll(self) -> None:
        """Update `CheckoutMemory.always_watched`. Call this in a new thread each time, since a disk may hang."""
        if self._polling.locked():
            return
        with self._polling:
            guarded = [entry for entry in self._services.hub.state.worktrees.values() if GUARD in entry.layers]
            # A worktree is registered only once somebody has worked there. But the hub watches all worktrees of a
            # repository together, apart from the dormant ones, so any registered worktree will do.
            repositories = set(filter(self._has_lockable, {entry.repository for entry in guarded}))
            # A claim with a `worktree` is on a name, and covers no file.
            on_files = [claim for claim in reported(self._services) if not claim.worktree]
            claimed = {claim.namespace for claim in on_files if claim.kind is ClaimKind.EXPLICIT}
            entries = [entry for entry in guarded if entry.repository in repositories or entry.namespace in claimed]
            self._services.checkouts.always_watched = {entry.worktree for entry in entries if not _is_unused(entry)}

    def _has_lockable(self, common_dir: str) -> bool:
        for git_dir in checkout.all_git_dirs(common_dir) if os.path.isdir(common_dir) else ():
            with suppress(SynapseError, OSError):  # the worktree may be gone, or half made
                root = checkout.work_tree(git_dir, os.environ)
                if not unused_worktrees.is_unused(git_dir) and lockable_files.is_used(root, git_dir):
                    return settings.LOCKABLE.is_on(self._checkouts.at(root).settings)
        return False


def _is_unused(entry: WorktreeRegistered) -> bool:
    return unused_worktrees.is_unused(checkout.at(os_paths.from_wire(entry.root)))
