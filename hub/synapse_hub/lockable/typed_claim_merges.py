"""Tell the team's owner of the lockable files that were merged under a claim from ``synapse-git claim``.

The owner, which is the hub that grants the claims, keeps the last merged version of each lockable file. A pass reports
the merges under lockable claims. This module does so for the claims that somebody has typed.
"""

from synapse_git.claimed_work.report import WorkReport
from synapse_hub.lockable import merge_proofs, merge_records
from synapse_hub.lockable.base_branches import BaseBranches
from synapse_hub.lockable.reconciled_projects import ReconciledProjects


def record(projects: ReconciledProjects, namespace: str, report: WorkReport) -> None:
    """Record the merged lockable files among those in a claim's ``report``. Raises: SynapseError."""
    state = projects.get_or_add(namespace).state
    for clone in state.clones.by_key.values():
        here = clone.here
        # The report's base is a branch of the superproject, so a submodule cannot tell what it has received.
        if not clone.has_lockable or here.prefix:
            continue
        base = BaseBranches(here).named(report.base)
        merged = projects.lockable(here, merge_proofs.arrived(report, here.common_dir, base.commit))
        # Such a report does not say which versions the merged ones have replaced.
        merge_records.record(state.owner, here, report.base, base.commit, replaced=dict.fromkeys(merged, ()))
