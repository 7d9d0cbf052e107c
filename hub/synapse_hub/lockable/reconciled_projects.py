"""Keep a worker for each project, and wake it. Start at `ReconciledProjects`.

A project is named by its namespace. Its worker runs "passes", each of which reads the project's clones, claims the
changed lockable files and shows the alerts. Paths are Git's.
"""

import threading
from collections.abc import Collection, Sequence
from typing import NamedTuple

from synapse_git.base.constants import HUB_AGENT
from synapse_git.repo import lockable_files, settings
from synapse_git.repo.checkout import Checkout
from synapse_hub import hook_patience
from synapse_hub.core.events import Event, MessageSent
from synapse_hub.event_loop import EventLoop
from synapse_hub.lockable.observing import Clone
from synapse_hub.lockable.project import ProjectReconciler
from synapse_hub.lockable.project_state import ProjectState
from synapse_hub.lockable.surroundings import Surroundings
from synapse_hub.lockable.worker import Worker
from synapse_hub.service.services import Services


class ReconciledProject(NamedTuple):
    state: ProjectState
    reconciler: ProjectReconciler
    worker: Worker


class ReconciledProjects:
    """Thread-safe. ``state_dir`` is the hub's state directory."""

    def __init__(self, services: Services, loop: EventLoop, around: Surroundings, state_dir: str) -> None:
        self._services = services
        self._loop = loop
        self._around = around
        self._state_dir = state_dir
        self._by_namespace: dict[str, ReconciledProject] = {}
        self._adding = threading.Lock()
        # The state of each checkout's file watcher at the last poll, by the checkout's id.
        self._watch_states: dict[str, str] = {}

    def get(self, namespace: str) -> ReconciledProject | None:
        """Return a project if it has a worker. This does not block."""
        return self._by_namespace.get(namespace)

    def get_or_add(self, namespace: str) -> ReconciledProject:
        with self._adding:
            if namespace not in self._by_namespace:
                state = ProjectState(self._services, self._loop, self._around, self._state_dir, namespace)
                reconciler = ProjectReconciler(self._services, self._around, state)
                self._by_namespace[namespace] = ReconciledProject(state, reconciler, Worker(reconciler.reconcile))
            return self._by_namespace[namespace]

    # ---- wakes ----

    def poll(self) -> None:
        """Wake the worker of each project that the hub knows. It finds out by itself whether anything has changed."""
        services = self._services
        namespaces = {*self._by_namespace, *services.team.settings.namespaces}
        watch_states = {}
        for entry in services.hub.state.worktrees.values():
            namespaces.add(entry.namespace)
            watch_state = services.checkouts.watched(entry.worktree).state
            watch_states[entry.worktree] = watch_state
            # A watcher that has changed its state may have missed saves, such as those from before its start.
            has_changed = watch_state != self._watch_states.get(entry.worktree, "off")
            if entry.namespace and has_changed:
                self.get_or_add(entry.namespace).worker.note_missed_saves()
        self._watch_states = watch_states
        for namespace in namespaces - {""}:
            self.get_or_add(namespace).worker.poll()

    def on_events(self, events: Sequence[Event]) -> None:
        """Wake a project if the hub has written to one of its holders.

        Such a message may say why a claim has ended, and its recipient may soon delete it.
        """
        recipients = {event.to for event in events if isinstance(event, MessageSent) and event.sender == HUB_AGENT}
        if not recipients:
            return
        # Another thread may add a project meanwhile, so loop over a copy.
        for project in list(self._by_namespace.values()):
            if any(claim.holder in recipients for claim in project.state.known.own):
                project.worker.wake()

    # ---- a checkout's lockable files ----

    def lockable(self, here: Checkout, paths: Collection[str]) -> list[str]:
        """Return the lockable ``paths``. If no pass has seen the checkout, this waits for one."""
        if not paths or not settings.LOCKABLE.is_on(here.settings):
            return []
        if not self._ensure_observed(here):
            # The base branch is not known yet, so the checkout's own attributes decide.
            return sorted(lockable_files.among(here, paths))
        clone = self._clone_of(here)
        return sorted(clone.checkouts.lockable(here, paths)) if clone and clone.has_lockable else []

    def has_lockable(self, here: Checkout) -> bool:
        """Return true if a checkout's clone may have lockable files. If no pass has seen it, wait for one."""
        if not settings.LOCKABLE.is_on(here.settings):
            return False
        is_late = not self._ensure_observed(here)
        clone = self._clone_of(here)
        return is_late or (clone is not None and clone.has_lockable)

    def _ensure_observed(self, here: Checkout) -> bool:
        """If a checkout has lockable files that no pass has seen, wait for one. Return false if that pass is late."""
        clone = self._clone_of(here)
        if clone and clone.knows(here):
            return True
        if not lockable_files.is_used(here.root, here.git_dir) or not here.outer.installed():
            return True
        namespace = here.namespace(create=True)
        self._around.register(here)
        return hook_patience.wait(self.get_or_add(namespace).worker.wait_until_protected)

    def _clone_of(self, here: Checkout) -> Clone | None:
        project = self.get(here.namespace())
        return project.state.clones.of(here) if project else None
