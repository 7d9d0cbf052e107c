"""Have the hub watch the checkouts in which the user's very first save needs a claim or an alert.

That is so if the clone has lockable files, or if a colleague on another machine holds something in its project.
"""

from synapse_git.base import os_paths
from synapse_git.base.constants import DEFAULT_WORKTREE
from synapse_git.repo import checkout, unused_worktrees
from synapse_hub.core.claim import tree_key
from synapse_hub.lockable.project_state import ProjectState
from synapse_hub.service.services import Services
from synapse_hub.service.team import colleagues_claims


def keep_watching(services: Services, state: ProjectState) -> None:
    has_colleagues_claims = _has_colleagues_claims(services, state.namespace)
    worktrees = set()
    for entry in state.registered().worktrees:
        saves_matter = has_colleagues_claims or entry.repository in state.clones.with_lockable
        if saves_matter and not unused_worktrees.is_unused(checkout.at(os_paths.from_wire(entry.root))):
            worktrees.add(entry.worktree)
    services.checkouts.always_watched[state.namespace] = worktrees


def _has_colleagues_claims(services: Services, namespace: str) -> bool:
    whole_project = tree_key(namespace, DEFAULT_WORKTREE)
    return any(claim.kind.is_lasting and claim.tree == whole_project for claim in colleagues_claims.reported(services))
