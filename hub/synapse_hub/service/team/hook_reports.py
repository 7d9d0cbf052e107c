"""Tell a team's owner if a clone on this machine lacks our Git hooks. Nothing checks the commits in such a clone.

The owner is the hub that grants the team's claims. A member reports in a header of its request for the owner's "feed",
the stream of changes that it always keeps open. So an owner that has restarted hears the report again, and a member
whose report has changed only needs to reconnect.
"""

import asyncio
import os
from contextlib import suppress

from synapse_git.base import os_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import checkout, git_config
from synapse_git.repo.checkout import Checkout
from synapse_hub.service.scratch_worktrees import is_scratch
from synapse_hub.service.services import Services
from synapse_hub.threads import in_own_thread

_POLL_S = 3.0


async def keep_reporting(services: Services) -> None:
    """Check the hooks of this machine's clones until cancelled, and report each change."""
    team = services.team
    while True:
        await asyncio.sleep(_POLL_S)
        projects = team.settings.namespaces
        remote_owners = {name: project.owner for name, project in projects.items() if project.owner != team.id}
        if not remote_owners:
            continue
        lacking_before = team.lacking_hooks_here
        team.lacking_hooks_here = await in_own_thread(_projects_lacking_hooks, services)
        changed_projects = lacking_before ^ team.lacking_hooks_here
        for name in changed_projects.intersection(remote_owners):
            services.peer_feeds.reconnect(remote_owners[name])


def _projects_lacking_hooks(services: Services) -> set[str]:
    """Return the namespace (the project's name) of each clone that the hub knows, and in which our hooks do not run."""
    # The worktrees of a clone share its hooks, so one of them is enough. A scratch worktree is a test by `doctor`.
    roots_by_clone = {}
    for worktree in services.hub.state.worktrees.values():
        root = os_paths.from_wire(worktree.root)
        if not is_scratch(worktree) and os.path.lexists(f"{root}/.git"):
            roots_by_clone[worktree.repository] = root
    lacking = set()
    for root in roots_by_clone.values():
        with suppress(CheckoutError, OSError):  # nobody can commit in a clone that Git cannot open
            git_dir = checkout.at(root)
            common_dir = checkout.shared(git_dir)
            clone = Checkout(root, git_dir, common_dir, git_config.cached(git_dir).settings)
            if not clone.runs_our_hooks():
                lacking.add(clone.namespace())
    return lacking
