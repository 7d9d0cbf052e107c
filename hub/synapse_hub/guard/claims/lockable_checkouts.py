"""Find the checkouts in which the hub watches for saved files even if nobody seems to work there.

In two cases the hub must see the user's very first save. If the repository has files with Git's attribute ``lockable``,
the save claims the file. If a colleague has claimed files of the project, the user may need a warning.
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
from synapse_hub.service.team import colleagues_claims
from synapse_hub.service.worktrees import GUARD


class LockableCheckouts:
    """Keeps `CheckoutMemory.always_watched`, the ids of those checkouts, up to date."""

    def __init__(self, services: Services, checkouts: Checkouts) -> None:
        self._services = services
        self._checkouts = checkouts
        self._polling = threading.Lock()

    def poll(self) -> None:
        """Find the checkouts anew. Call this in a new thread each time, since a disk may hang."""
        if self._polling.locked():
            return
        with self._polling:
            self._services.checkouts.always_watched = self._worktree_ids_to_watch()

    def _worktree_ids_to_watch(self) -> set[str]:
        # A worktree is registered with the hub only once somebody has worked there. That is enough: to watch one
        # worktree, the hub watches all of its repository, apart from those that are long unused.
        registered = self._services.hub.state.worktrees.values()
        with_our_hooks = [entry for entry in registered if GUARD in entry.layers]
        common_dirs = {entry.repository for entry in with_our_hooks}
        with_lockable_files = set(filter(self._has_lockable_files, common_dirs))
        claimed_projects = self._projects_with_colleagues_claims()
        worktree_ids = set()
        for entry in with_our_hooks:
            saves_matter = entry.repository in with_lockable_files or entry.namespace in claimed_projects
            if saves_matter and not _is_long_unused(entry):
                worktree_ids.add(entry.worktree)
        return worktree_ids

    def _projects_with_colleagues_claims(self) -> set[str]:
        """Return the names of the projects in which somebody on another machine has an explicit claim on files."""
        projects = set()
        for claim in colleagues_claims.reported(self._services):
            # Among these claims, only those on a name, such as an issue or a port, have a `worktree`.
            is_on_files = not claim.worktree
            if is_on_files and claim.kind is ClaimKind.EXPLICIT:
                projects.add(claim.namespace)
        return projects

    def _has_lockable_files(self, common_dir: str) -> bool:
        """Return true if a worktree that is in use has the attribute, unless the user has turned the feature off."""
        if not os.path.isdir(common_dir):
            return False
        for git_dir in checkout.all_git_dirs(common_dir):
            with suppress(SynapseError, OSError):  # the worktree may be gone, or half made
                root = checkout.work_tree(git_dir, os.environ)
                if not unused_worktrees.is_unused(git_dir) and lockable_files.is_used(root, git_dir):
                    return settings.LOCKABLE.is_on(self._checkouts.at(root).settings)
        return False


def _is_long_unused(entry: WorktreeRegistered) -> bool:
    git_dir = checkout.at(os_paths.from_wire(entry.root))
    return unused_worktrees.is_unused(git_dir)
