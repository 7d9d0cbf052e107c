"""Bring a project's ledger up to date, and compute the inputs of its next plan. Start at `prepare`.

The ledger is what this machine stores about a project, and the "owner" is the hub that grants the project's claims.
A "version" is the id of one unmerged change of a file. It is "replaced" once a later version has overwritten it and
has been merged, and then it needs no claim. Only the project's worker calls this module.
"""

import os
import time
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from synapse_hub.lockable import claimed_versions, end_pruning, inherited_files, migrations, past_merges, plan
from synapse_hub.lockable.changes import ChangesByPath, ClaimPath, UnmergedChange, versions_of
from synapse_hub.lockable.known_claims import ProjectClaims
from synapse_hub.lockable.ledger import Ledger, VersionsByPath
from synapse_hub.lockable.owner import OwnersWord
from synapse_hub.lockable.present_work import PresentWork
from synapse_hub.lockable.project_state import ProjectState


class PlanFacts(NamedTuple):
    """What a plan needs besides the owner's claims and the ledger.

    Attributes:
        proved: the claimed files that this machine has found merged, by their claim's task and epoch.
        replaced_at_owner: the replaced versions that the owner has recorded.
        up_to_date: the changes that were made on their file's last merged version.
        users_files: the user's uncommitted files, lockable or not.
        announced: the changes that agents are about to make.
    """

    proved: Mapping[tuple[str, int], Collection[ClaimPath]]
    replaced_at_owner: Mapping[ClaimPath, Collection[str]]
    up_to_date: Sequence[UnmergedChange]
    users_files: Collection[ClaimPath]
    announced: Sequence[UnmergedChange]


class PlanInputs(NamedTuple):
    """The ``live`` changes of this machine, which call for a claim, and all that is ``known`` about the claims."""

    live: ChangesByPath
    known: ProjectClaims


def prepare(state: ProjectState, word: OwnersWord, facts: PlanFacts) -> PlanInputs:
    with state.lock:
        now = time.time()
        changes = state.clones.changes()
        versions = versions_of(changes)
        present = PresentWork(word.own_claims, versions, facts.users_files, _undecided(state, versions))

        for path, replaced in facts.replaced_at_owner.items():
            state.ledger.note_replaced(path, replaced)
        _prune(state.ledger, present, now)
        # While the owner is out of contact, the claims may have ended. A new version then does not count as protected.
        if word.is_current:
            state.ledger.protected = claimed_versions.protected(present.claims, versions)
            state.ledger.reported = claimed_versions.reported(present.claims, changes)

        # Other threads read `known` without the lock, so it gets copies of the ledger's fields.
        known = ProjectClaims(
            claims=word.claims,
            clock_ahead_s=state.clock_ahead_s(),
            ends=list(state.ledger.ends),
            replaced=past_merges.still_replaced(state.ledger, facts.up_to_date),
            merged=set(state.ledger.merged),
            proved=facts.proved,
            undecided=present.undecided,
            now=now,
        )
    return PlanInputs(plan.live_changes([*changes, *facts.announced], known), known)


def _prune(ledger: Ledger, present: PresentWork, now: float) -> None:
    """Drop from the ledger what can no longer affect a plan or an alert."""
    ends = [migrations.with_versions(end, present) for end in ledger.ends]
    ledger.ends = end_pruning.still_relevant(ends, present, now)
    past_merges.prune(ledger, present, now)
    inherited_files.prune(ledger, present)


def _undecided(state: ProjectState, versions: VersionsByPath) -> set[ClaimPath]:
    """Return the files that must not be freed yet, because their change may be in a clone that was never read.

    The ledger has the last known changes of an unreadable clone. But an "inherited" file was claimed before the ledger
    began, as by an earlier release, so its change may be unknown.
    """
    is_a_clone_missing = not all(os.path.isdir(entry.repository) for entry in state.registered().worktrees)
    if is_a_clone_missing or state.clones.has_gaps:
        return state.ledger.inherited - versions.keys()
    return set()
