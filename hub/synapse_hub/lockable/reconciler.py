"""Offer the lockable claims to the rest of the hub: hooks, the watcher and the periodic upkeep. Start at `Reconciler`.

Each project, named by its namespace, has a worker. Its "passes" read the clones, and claim or free the lockable files.
Nothing here decides on a claim: a method tells the worker where to look, and may wait for one pass. A "colleague" is
anybody on another machine, and the "owner" is the hub that grants a project's claims.

Paths are Git's, unless a method says otherwise. The methods are thread-safe. They block, and may raise `SynapseError`.
"""

import os
import time
from collections.abc import Collection, Mapping

from synapse_git.base import os_paths
from synapse_git.claimed_work.report import WorkReport
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout
from synapse_hub import hook_patience
from synapse_hub.core.claim import Claim, TaskKey, machine_of
from synapse_hub.core.commands import ReleaseClaim
from synapse_hub.event_loop import EventLoop
from synapse_hub.lockable import (
    claim_reasons,
    commit_hooks,
    foresight,
    migrations,
    releases,
    typed_claim_merges,
)
from synapse_hub.lockable.claim_paths import ClaimPath, listed_paths
from synapse_hub.lockable.foresight import Foresight
from synapse_hub.lockable.reconciled_projects import ReconciledProjects
from synapse_hub.lockable.surroundings import Surroundings
from synapse_hub.service.services import Services


class Reconciler:
    """One for the whole hub. ``state`` is the hub's state directory."""

    def __init__(self, services: Services, loop: EventLoop, around: Surroundings, state: str) -> None:
        self._services = services
        self._around = around
        self._projects = ReconciledProjects(services, loop, around, state)
        hub = services.hub
        namespaces = {os.path.realpath(entry.repository): entry.namespace for entry in hub.state.worktrees.values()}
        migrations.migrate(state, around.alerts(namespaces.keys()), namespaces, clock_ahead_s=time.time() - hub.now())
        hub.subscribe(self._projects.on_events)

    # ---- wakes ----

    def poll(self) -> None:
        """Wake each project's worker, which finds out by itself whether a ref or a claim has changed."""
        self._projects.poll()

    def wake(self, namespace: str) -> None:
        """Wake a project's worker, if it has one. This does not block."""
        if project := self._projects.get(namespace):
            project.worker.wake()

    def saved(self, here: Checkout, paths: Collection[str], *, by_agents: Collection[str] = ()) -> None:
        """Note that files have changed on the disk. Agents have written those in ``by_agents``."""
        namespace = here.namespace()
        if not namespace or not paths:
            return
        project = self._projects.get_or_add(namespace)
        # If no pass has seen the checkout, this call waits for one. So it comes before `is_observed`.
        lockable_by_agents = self.lockable(here, by_agents)
        is_observed = project.state.clones.of(here) is not None
        has_colleagues = any(machine_of(claim.holder) for claim in project.state.known.claims)
        if is_observed or has_colleagues:
            project.worker.note_saved(os.path.realpath(here.git_dir), paths, lockable_by_agents)
            project.worker.wake()

    # ---- an agent's edit ----

    def lockable(self, here: Checkout, paths: Collection[str]) -> list[str]:
        """Return the lockable ``paths``. If no pass has seen the checkout, this may register it and wait for one."""
        return self._projects.lockable(here, paths)

    def foresee(self, here: Checkout, lockable: Collection[str]) -> Foresight:
        """Find out what an edit of lockable files would be at odds with."""
        return foresight.foresee(self._projects, here, lockable)

    def takeable(self, here: Checkout, paths: Collection[str]) -> set[str]:
        """Return the ``paths`` that a change in ``here`` would take over from a colleague. All are `ClaimPath`s."""
        return set(foresight.takeable(self._projects, here, [ClaimPath(path) for path in paths]))

    def takeable_in(self, worktree: str, paths: Collection[str]) -> set[str]:
        """Do as `takeable` does, for the checkout with the id ``worktree``."""
        entry = self._services.hub.state.worktrees.get(worktree)
        if not entry:
            return set()
        here = self._around.open_checkout(os_paths.from_wire(entry.root))
        return self.takeable(here, paths)

    def announce(self, here: Checkout, lockable: Collection[str]) -> None:
        """Claim the files that an agent is about to edit. Until `edited`, they stay claimed even if unchanged."""
        worker = self._projects.get_or_add(here.namespace()).worker
        worker.announce(foresight.planned_changes(self._projects, here, lockable) or [])
        hook_patience.wait(worker.wait_until_protected)

    def edited(self, here: Checkout, paths: Collection[str], *, was_made: bool) -> None:
        """Note that an edit of these `ClaimPath`s is over."""
        if project := self._projects.get(here.namespace()):
            project.worker.end_edit(os.path.realpath(here.git_dir), paths, was_made=was_made)

    # ---- Git's hooks ----

    def committing(self, here: Checkout, index: git.Access) -> list[str]:
        """Claim the lockable files of the commit that ``index`` has, and return them."""
        return commit_hooks.claim_staged(self._projects, here, index)

    def harmless(self, here: Checkout, index: git.Access, paths: Collection[str]) -> set[str]:
        """Return those of a commit's lockable ``paths`` that a colleague holds, but that nobody has changed anew."""
        return commit_hooks.harmless(self._projects, here, index, paths)

    def before_push(self, here: Checkout) -> bool:
        """Wait until the owner has the reports of the held files. Return false if it may lack one."""
        project = self._projects.get(here.namespace())
        if not project or not project.state.known.held:
            return True
        return hook_patience.wait(project.worker.wait_until_finished) and project.reconciler.has_reported

    # ---- what the services ask ----

    def awaits_merge(self, namespace: str = "") -> bool:
        """Return true if a colleague may hold lockable files, in one project or in any. This does not block."""
        in_teams = [name for name in self._services.team.settings.namespaces if namespace in ("", name)]
        projects = [self._projects.get(name) for name in in_teams]
        return any(project.state.clones.by_key for project in projects if project)

    def catch_up(self, namespace: str) -> None:
        """End the colleagues' claims whose merge has just been fetched, so that they refuse no check."""
        project = self._projects.get(namespace)
        if project and project.reconciler.may_prove_more():
            hook_patience.wait(project.worker.wait_until_protected)

    def before_release(self, command: ReleaseClaim, claim: Claim) -> None:
        """Keep the files that somebody on this machine is about to release from being claimed again."""
        releases.before_release(self._projects, command, claim)

    def is_proved(self, claim: Claim) -> bool:
        """Return true if this machine has found all files of a lockable claim merged, by its present report."""
        project = self._projects.get(claim.namespace)
        return project is not None and project.state.known.is_wholly_proved(claim)

    def kept_by(self, key: TaskKey) -> Mapping[str, list[str]] | None:
        """Return the branches, files and missing checkouts that keep a lockable claim. None if it is not held here."""
        namespace, _task = key
        project = self._projects.get(namespace)
        if not project:
            return None
        claim = next((held for held in project.state.known.held if held.key == key), None)
        if not claim:
            return None
        changes = [*project.state.live.get(path, []) for path in listed_paths(claim)]
        return claim_reasons.describe(changes)

    def record_merge(self, namespace: str, report: WorkReport) -> None:
        """Tell the owner of the merged lockable files in the report of a claim from ``synapse-git claim``."""
        typed_claim_merges.record(self._projects, namespace, report)
