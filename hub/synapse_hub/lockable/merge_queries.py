"""Answer the guard's questions about when lockable claims end. Start at `LockableMerges`.

A lockable claim ends when its changes are merged. Its holder reports them to the team, so that any machine which
fetches the merge can "prove" it, and end the claim. A "pass" is one run of the project's worker, which does both.
"""

from collections.abc import Mapping
from typing import NamedTuple

from synapse_git.claimed_work.report import WorkReport
from synapse_git.repo.checkout import Checkout
from synapse_hub import hook_patience
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.lockable import claim_reasons, typed_claim_merges
from synapse_hub.lockable.claim_paths import listed_paths
from synapse_hub.lockable.reconciled_projects import ReconciledProjects
from synapse_hub.service.services import Services


class LockableMerges(NamedTuple):
    """Thread-safe. Methods may raise `SynapseError`."""

    projects: ReconciledProjects
    services: Services

    def wait_for_reports(self, here: Checkout) -> bool:
        """Wait until the team has the reports of the files that this machine holds. Return false if it may lack one."""
        project = self.projects.get(here.namespace())
        if not project or not project.state.known.held:
            return True
        has_finished = hook_patience.wait(project.worker.wait_until_finished)
        return has_finished and project.reconciler.has_reported

    def observes_a_team(self, namespace: str = "") -> bool:
        """Return true if this hub observes a clone of a team's project, or of any team's without ``namespace``.

        Only then can it prove a colleague's merge. This does not block.
        """
        in_teams = [name for name in self.services.team.settings.namespaces if namespace in ("", name)]
        projects = [self.projects.get(name) for name in in_teams]
        return any(project.state.clones.by_key for project in projects if project)

    def wait_for_proofs(self, namespace: str) -> None:
        """If a colleague's merge may just have been fetched, wait for the pass that ends her claim."""
        project = self.projects.get(namespace)
        if project and project.reconciler.may_prove_more():
            hook_patience.wait(project.worker.wait_until_protected)

    def is_proved(self, claim: Claim) -> bool:
        """Return true if this machine has found all files of a lockable claim merged, by its present report."""
        project = self.projects.get(claim.namespace)
        return project is not None and project.state.known.is_wholly_proved(claim)

    def kept_by(self, key: TaskKey) -> Mapping[str, list[str]] | None:
        """Return the branches, files and missing checkouts that keep a lockable claim. None if it is not held here."""
        namespace, _task = key
        project = self.projects.get(namespace)
        if not project:
            return None
        for claim in project.state.known.held:
            if claim.key == key:
                return claim_reasons.describe([*project.state.live.get(path, []) for path in listed_paths(claim)])
        return None

    def record_merge(self, namespace: str, report: WorkReport) -> None:
        """Tell the team of the merged lockable files in the report of a claim from ``synapse-git claim``."""
        typed_claim_merges.record(self.projects, namespace, report)
