"""Answer the hooks around an agent's edit of lockable files. Start at `AgentEdits`.

Before the edit, the hook calls `lockable`, `foresee` and `announce`, in this order. After it, the hook calls `ended`.
A "pass" is one run of the project's worker, which reads the clones and claims the changed files.
"""

import os
from collections.abc import Collection
from typing import NamedTuple

from synapse_git.repo.checkout import Checkout
from synapse_hub import hook_patience
from synapse_hub.lockable import foresight
from synapse_hub.lockable.changes import GitPath
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.foresight import Foresight
from synapse_hub.lockable.reconciled_projects import ReconciledProjects


class AgentEdits(NamedTuple):
    """Thread-safe. Methods may wait for a pass, and raise `SynapseError`."""

    projects: ReconciledProjects

    def lockable(self, here: Checkout, paths: Collection[GitPath]) -> list[GitPath]:
        return self.projects.lockable(here, paths)

    def foresee(self, here: Checkout, lockable: Collection[GitPath]) -> Foresight:
        """Find out what an edit of lockable files would be at odds with."""
        return foresight.foresee(self.projects, here, lockable)

    def takeable(self, here: Checkout, paths: Collection[ClaimPath]) -> set[ClaimPath]:
        """Return the ``paths`` that a change in ``here`` would take over from a colleague."""
        return foresight.takeable(self.projects, here, paths)

    def announce(self, here: Checkout, lockable: Collection[GitPath]) -> None:
        """Claim the files that an agent is about to edit. Until `ended`, they stay claimed even if unchanged."""
        worker = self.projects.get_or_add(here.namespace()).worker
        worker.announce(foresight.planned_changes(self.projects, here, lockable) or [])
        hook_patience.wait(worker.wait_until_protected)

    def ended(self, here: Checkout, paths: Collection[ClaimPath], *, was_made: bool) -> None:
        """Note that an edit was made, was declined, or has failed."""
        if project := self.projects.get(here.namespace()):
            project.worker.end_edit(os.path.realpath(here.git_dir), paths, was_made=was_made)
