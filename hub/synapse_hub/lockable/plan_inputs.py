"""Compute the inputs of a project's next plan. Start at `read`.

They come from the "owner", which is the hub that grants the project's claims, and from the ledger, which is what this
machine stores about the project. `ledger_upkeep` must have updated the ledger first.
"""

import time
from collections.abc import Sequence
from typing import NamedTuple

from synapse_hub.core.claim import Claim
from synapse_hub.lockable import inherited_files, past_merges, plan
from synapse_hub.lockable.changes import ChangesByPath, UnmergedChange
from synapse_hub.lockable.known_claims import ProjectClaims, ProvedMerges
from synapse_hub.lockable.project_state import ProjectState


class PlanFacts(NamedTuple):
    """What a plan needs besides the ledger.

    Attributes:
        claims: the claims of all machines.
        proved: the claimed files whose merge this machine has fetched.
        up_to_date: this machine's changes that were made on their file's last merged version.
        announced: the changes that agents are about to make.
    """

    claims: Sequence[Claim]
    proved: ProvedMerges
    up_to_date: Sequence[UnmergedChange]
    announced: Sequence[UnmergedChange]


class PlanInputs(NamedTuple):
    """The ``live`` changes of this machine, which call for a claim, and all that is ``known`` about the claims."""

    live: ChangesByPath
    known: ProjectClaims


def read(state: ProjectState, facts: PlanFacts) -> PlanInputs:
    """Return the inputs. They copy what they need from the ledger, so other threads may read them without its lock."""
    with state.lock:
        changes = state.clones.changes()
        known = ProjectClaims(
            claims=facts.claims,
            clock_ahead_s=state.clock_ahead_s(),
            ends=list(state.ledger.ends),
            replaced=past_merges.still_replaced(state.ledger, facts.up_to_date),
            merged=set(state.ledger.merged),
            proved=facts.proved,
            undecided=inherited_files.undecided(state.ledger, can_read_all_clones=state.can_read_all_clones()),
            now=time.time(),
        )
    return PlanInputs(plan.live_changes([*changes, *facts.announced], known), known)
