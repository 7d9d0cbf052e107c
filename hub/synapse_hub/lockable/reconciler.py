"""Offer the lockable claims to the rest of the hub. Start at `Reconciler`.

Each project, named by its namespace, has a worker. Its "passes" read the clones, and claim or free the lockable files.
Nothing here decides on a claim: a method tells the worker where to look, and may wait for one pass. A "colleague" is
anybody on another machine.

The methods are thread-safe. They block, and may raise `SynapseError`.
"""

import os
import time
from collections.abc import Collection

from synapse_git.base import os_paths
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.claim import Claim
from synapse_hub.core.commands import ReleaseClaim
from synapse_hub.event_loop import EventLoop
from synapse_hub.lockable import commit_hooks, migrations, releases
from synapse_hub.lockable.agent_edits import AgentEdits
from synapse_hub.lockable.changes import GitPath
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.known_claims import is_colleagues
from synapse_hub.lockable.merge_queries import LockableMerges
from synapse_hub.lockable.reconciled_projects import ReconciledProjects
from synapse_hub.lockable.surroundings import Surroundings
from synapse_hub.service.services import Services


class Reconciler:
    """One for the whole hub. ``state`` is the hub's state directory.

    Attributes:
        edits: answers the hooks around an agent's edit.
        merges: answers the questions about claims that end with a merge.
    """

    def __init__(self, services: Services, loop: EventLoop, around: Surroundings, state: str) -> None:
        self._services = services
        self._around = around
        self._projects = ReconciledProjects(services, loop, around, state)
        self.edits = AgentEdits(self._projects)
        self.merges = LockableMerges(self._projects, services)
        _migrate(services, around, state)
        services.hub.subscribe(self._projects.on_events)

    # ---- wakes ----

    def poll(self) -> None:
        """Wake each project's worker, which finds out by itself whether a ref or a claim has changed."""
        self._projects.poll()

    def wake(self, namespace: str) -> None:
        """Wake a project's worker, if it has one. This does not block."""
        if project := self._projects.get(namespace):
            project.worker.wake()

    def saved(self, here: Checkout, paths: Collection[GitPath], *, by_agents: Collection[GitPath] = ()) -> None:
        """Note that files have changed on the disk. Agents have written those in ``by_agents``."""
        namespace = here.namespace()
        if not namespace or not paths:
            return
        project = self._projects.get_or_add(namespace)
        # If no pass has seen the checkout, this call waits for one. So it comes before `is_observed`.
        lockable_by_agents = self._projects.lockable(here, by_agents)
        is_observed = project.state.clones.of(here) is not None
        may_need_alert = any(is_colleagues(claim) for claim in project.state.known.claims)
        if is_observed or may_need_alert:
            project.worker.note_saved(os.path.realpath(here.git_dir), paths, lockable_by_agents)
            project.worker.wake()

    # ---- Git's hooks ----

    def committing(self, here: Checkout, index: git.Access) -> list[GitPath]:
        """Claim the lockable files of the commit that ``index`` has, and return them."""
        return commit_hooks.claim_staged(self._projects, here, index)

    def harmless(self, here: Checkout, index: git.Access, paths: Collection[GitPath]) -> set[GitPath]:
        """Return those of a commit's lockable ``paths`` that a colleague holds, but that nobody has changed anew."""
        return commit_hooks.harmless(self._projects, here, index, paths)

    # ---- the hub's API ----

    def takeable_in(self, worktree: str, claim_paths: Collection[str]) -> set[str]:
        """Return the paths that a change in the checkout with the id ``worktree`` would take over from a colleague."""
        entry = self._services.hub.state.worktrees.get(worktree)
        if not entry:
            return set()
        here = self._around.open_checkout(os_paths.from_wire(entry.root))
        return set(self.edits.takeable(here, [ClaimPath(path) for path in claim_paths]))

    def before_release(self, command: ReleaseClaim, claim: Claim) -> None:
        """Keep the files that somebody on this machine is about to release from being claimed again."""
        releases.before_release(self._projects, command, claim)


def _migrate(services: Services, around: Surroundings, state: str) -> None:
    """Move what an earlier release has stored into the ledgers, before any worker loads one."""
    worktrees = services.hub.state.worktrees.values()
    namespace_by_repository = {os.path.realpath(entry.repository): entry.namespace for entry in worktrees}
    alerts = around.alerts(namespace_by_repository.keys())
    migrations.migrate(state, alerts, namespace_by_repository, clock_ahead_s=time.time() - services.hub.now())
