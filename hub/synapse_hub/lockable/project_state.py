"""Hold what this machine knows of one project. The project's worker and the hooks' threads share it.

There are three sources: the clones on this machine, the "owner" (the hub that grants the project's claims), and the
ledger, which stores what neither can tell later.
In each pass, the worker updates this state through `own_claims`, `scanning` and `planner`, in this order.
"""

import os
import threading
import time

import msgspec
from msgspec.structs import replace

from synapse_hub.core.claim import Claim
from synapse_hub.core.notices import EndCause
from synapse_hub.event_loop import EventLoop
from synapse_hub.lockable import ends, ledger
from synapse_hub.lockable.changes import ChangesByPath, versions_of
from synapse_hub.lockable.clones import ProjectClones, ProjectWorktrees
from synapse_hub.lockable.known_claims import ProjectClaims
from synapse_hub.lockable.owner import ProjectOwner
from synapse_hub.lockable.surroundings import Surroundings
from synapse_hub.service.scratch_worktrees import is_scratch
from synapse_hub.service.services import Services
from synapse_hub.service.worktrees import GUARD


class ProjectState:
    """The state of the project ``namespace``. ``state_dir`` is the hub's state directory.

    Attributes:
        lock: held to change the ledger, and to read a clone with Git. Only the worker may read the ledger without it.
        live: the changes that called for a claim at the last plan.
        known: the claims at the last plan. This and ``live`` are replaced and never changed, so they need no lock.
    """

    def __init__(
        self, services: Services, loop: EventLoop, around: Surroundings, state_dir: str, namespace: str
    ) -> None:
        self.namespace = namespace
        self.lock = threading.Lock()
        self.owner = ProjectOwner(services, loop, namespace)
        self.ledger = ledger.load(state_dir, namespace)
        self.clones = ProjectClones(namespace, self.ledger, around.open_checkout)
        self.live: ChangesByPath = {}
        self.known = ProjectClaims()
        self._services = services
        self._state_dir = state_dir
        self._saved_content: dict[str, object] | None = None

    def clock_ahead_s(self) -> float:
        """Return how far the wall clock is ahead of the hub's clock, which claims and registrations use."""
        return time.time() - self._services.hub.now()

    def registered(self) -> ProjectWorktrees:
        """Return the project's guarded checkouts, as the hub has registered them."""
        all_entries = self._services.hub.state.worktrees.values()
        entries = [entry for entry in all_entries if entry.namespace == self.namespace]
        guarded = [entry for entry in entries if GUARD in entry.layers and entry.repository and not is_scratch(entry)]
        return ProjectWorktrees(guarded, self.clock_ahead_s(), is_team=self._services.claims.is_in_team(self.namespace))

    def can_read_all_clones(self) -> bool:
        """Return false if a clone's folder is missing, or if Git has failed in a clone at the last pass."""
        are_all_present = all(os.path.isdir(entry.repository) for entry in self.registered().worktrees)
        return are_all_present and not self.clones.has_gaps

    def repositories(self) -> set[str]:
        """Return the common git dirs of the clones that the hub or the ledger knows. Only the worker may call this."""
        registered = {os.path.realpath(entry.repository) for entry in self.registered().worktrees}
        return registered | {clone.repository for clone in self.ledger.clones.values()}

    def note_end(self, part: Claim, cause: EndCause) -> None:
        """Remember that this machine is ending a claim, or a part of one, which no pass should take again."""
        with self.lock:
            existing = versions_of(self.clones.changes())
            self.ledger.ends.append(ends.of_part(part, cause, existing, self.known.own, time.time()))

    def save(self) -> None:
        """Write the ledger if it has changed."""
        with self.lock:
            # `seq` grows with each event of the hub. That alone is not worth a write.
            content = msgspec.to_builtins(replace(self.ledger, seq=0))
            if content == self._saved_content:
                return
            if ledger.store(self._state_dir, self.namespace, self.ledger):
                self._saved_content = content
