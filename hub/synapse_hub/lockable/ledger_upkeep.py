"""Bring a project's ledger up to date before a plan, and drop what it no longer needs. Start at `update`.

The ledger is what this machine stores about a project. The `OwnersWord` has the project's present claims. A "version"
is the id of one unmerged change of a file.
"""

import time
from collections.abc import Collection, Mapping

from synapse_hub.lockable import claimed_versions, end_pruning, inherited_files, past_merges
from synapse_hub.lockable.changes import versions_of
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.owner import OwnersWord
from synapse_hub.lockable.present_work import PresentWork
from synapse_hub.lockable.project_state import ProjectState
from synapse_hub.lockable.version_ids import VersionId


def update(
    state: ProjectState,
    word: OwnersWord,
    users_files: Collection[ClaimPath],
    overwritten: Mapping[ClaimPath, Collection[VersionId]],
) -> None:
    """Update the ledger. Only the project's worker calls this.

    Args:
        users_files: the user's uncommitted files, lockable or not.
        overwritten: the versions that the team knows to be obsolete, since a later one was merged.
    """
    with state.lock:
        ledger, now = state.ledger, time.time()
        changes = state.clones.changes()
        present = PresentWork(
            claims=word.own_claims,
            versions=versions_of(changes),
            users_files=users_files,
            undecided=inherited_files.undecided(ledger, can_read_all_clones=state.can_read_all_clones()),
        )

        past_merges.add_from_owner(ledger, overwritten)
        # Only a claim that is known to exist can stand for a new version.
        if word.is_current:
            ledger.protected = claimed_versions.protected(present.claims, present.versions)
            ledger.reported = claimed_versions.reported(present.claims, changes)

        ledger.ends = end_pruning.still_relevant(ledger.ends, present, now)
        past_merges.prune(ledger, present, now)
        inherited_files.prune(ledger, present)
