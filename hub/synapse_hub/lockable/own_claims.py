"""Notice that a claim of this machine has ended, by comparing the present claims with stored ones. Start at `refresh`.

Say a colleague forces Ana's claim away while her machine is off. No event tells her of it later. So her machine stores
its claims in the project's ledger, and each claim that has vanished since becomes a `ClaimEnd` there. The hub's message
to the holder then says why it has ended. Only the project's worker calls this module.
"""

import time

from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_hub.core.claim import Claim
from synapse_hub.lockable import ends
from synapse_hub.lockable.ledger import Ledger
from synapse_hub.lockable.owner import OwnersWord
from synapse_hub.lockable.project_state import ProjectState


def refresh(state: ProjectState) -> OwnersWord:
    """Fetch the project's claims and the hub's new messages, record the ends that they show, and return them."""
    fetched = state.owner.word(_stored_holders(state.ledger), after_seq=state.ledger.seq)
    # While the hub that grants the claims is out of contact, a missing claim may only be unknown.
    if fetched.is_current:
        clock_ahead_s = state.clock_ahead_s()
        present = [_as_stored(claim, clock_ahead_s) for claim in fetched.own_claims if _end_matters(state, claim)]
        with state.lock:
            _record_ends(state.ledger, present, fetched)
    return fetched


def _stored_holders(ledger: Ledger) -> set[str]:
    """Return the holders whose messages may explain an end. A message can come after the end was recorded."""
    return {claim.holder for claim in ledger.claims} | {end.claim.holder for end in ledger.ends}


def _end_matters(state: ProjectState, claim: Claim) -> bool:
    """The end of the user's own claim may raise an alert. That of any claim may free a file with ``lockable``."""
    has_lockable_files = bool(state.clones.with_lockable)
    return has_lockable_files or claim.holder == agent_names.person()


def _as_stored(claim: Claim, clock_ahead_s: float) -> Claim:
    """Return a claim with its times by the wall clock, and without the fields that change often."""
    # Each change of a stored claim causes a write, and an exact offset would differ at each pass.
    by_wall_clock = claim.shifted(round(clock_ahead_s))
    return replace(by_wall_clock, report=None, checkpoint=None)


def _record_ends(ledger: Ledger, present: list[Claim], fetched: OwnersWord) -> None:
    """Add an end for each part of a stored claim that is not ``present``. Then store the present claims."""
    vanished = ends.since(ledger, present, time.time())
    ledger.ends = ends.explained([*ledger.ends, *vanished], fetched.messages)
    ledger.claims = present
    # The messages up to this event of the hub are now read.
    ledger.seq = fetched.seq
