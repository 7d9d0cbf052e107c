"""Keep a worker for each project, and wake it. Start at `ReconciledProjects`.

A project is named by its namespace. Its worker runs "passes", each of which reads the project's clones, claims the
changed lockable files and shows the alerts. Paths are Git's.
"""

import threading
from collections.abc import Collection, Sequence
from typing import NamedTuple

from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS, HUB_AGENT
from synapse_git.repo import git, lockable_files, settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.events import Event, MessageSent
from synapse_hub.event_loop import EventLoop
from synapse_hub.lockable.observing import Clone
from synapse_hub.lockable.project import ProjectReconciler
from synapse_hub.lockable.project_state import ProjectState
from synapse_hub.lockable.surroundings import Surroundings
from synapse_hub.lockable.worker import Worker
from synapse_hub.service.services import Services

_MAX_WAIT_S = CLIENT_DEADLINE_SECONDS / 4


def wait_s() -> float:
    """Return how long a hook may now wait for a pass. After that, it decides on the known claims.

    A hook may wait several times. So each wait leaves enough of the hook's deadline for its other checks.
    """
    spare_s = git.time_left() - _MAX_WAIT_S
    return min(max(spare_s, 0.0), _MAX_WAIT_S)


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
        """Return the lockable ``paths``. This may wait for a pass: see `ensure_observed`."""
        if not paths:
            return []
        clone = self.ensure_observed(here)
        return sorted(clone.checkouts.lockable(here, paths)) if clone else []

    def ensure_observed(self, here: Checkout) -> Clone | None:
        """Return the clone of a checkout, or None if it has no lockable files.

        If the checkout has some that no pass has seen, first register it with the hub, and wait for a pass.
        """
        project = self.get(here.namespace())
        clone = project.state.clones.of(here) if project else None
        if not settings.LOCKABLE.is_on(here.settings):
            return None
        is_observed = clone is not None and clone.knows(here)
        if not is_observed and lockable_files.is_used(here.root, here.git_dir) and here.outer.installed():
            clone = self._register_and_observe(here)
        return clone if clone and clone.has_lockable else None

    def _register_and_observe(self, here: Checkout) -> Clone | None:
        here.namespace(create=True)
        self._around.register(here)
        project = self.get_or_add(here.namespace())
        project.worker.wait_until_protected(wait_s())
        return project.state.clones.of(here)
