"""Bring a project's ledger up to date with the claims and the clones. A pass starts with `hear` and `observe`.

The ledger is what this machine stores about a project. The "owner" is the hub that grants the project's claims, and an
`OwnersWord` is what this machine has last heard from it. Only the project's worker calls these functions.
"""

import time

from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_hub.core.claim import Claim
from synapse_hub.lockable import ledger_updates
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.owner import OwnersWord
from synapse_hub.lockable.project_state import ProjectState
from synapse_hub.lockable.scope import Scope


def hear(state: ProjectState) -> OwnersWord:
    """Return the owner's claims, and record in the ledger which of this machine's have ended since the last call."""
    ledger = state.ledger
    # The hub's messages to these holders say why their claims have ended.
    holders = {claim.holder for claim in ledger.claims} | {end.claim.holder for end in ledger.ends}
    word = state.owner.word(holders, ledger.seq)
    # While the owner is out of contact, a missing claim may only be unknown.
    if word.is_current:
        remembered = _to_store(_worth_remembering(state, word), state.clock_ahead_s())
        with state.lock:
            ledger_updates.follow_ends(ledger, remembered, word, time.time())
    return word


def _worth_remembering(state: ProjectState, word: OwnersWord) -> list[Claim]:
    """Return this machine's claims whose end would matter."""
    if state.clones.with_lockable:
        return word.own_claims
    # Without lockable files, an end matters only for the alert that the user has lost her claim.
    person = agent_names.person()
    return [claim for claim in word.own_claims if claim.holder == person]


def _to_store(claims: list[Claim], clock_ahead_s: float) -> list[Claim]:
    """Give claims their times by the wall clock.

    Each change of a stored claim causes a write. So round the times, and leave out the fields that change often.
    """
    return [replace(claim.shifted(round(clock_ahead_s)), report=None, checkpoint=None) for claim in claims]


def observe(state: ProjectState, word: OwnersWord, hints: Hints) -> None:
    """Read the clones, and store their unmerged changes and the merges that they show."""
    with state.lock:
        ledger = state.ledger
        ledger_updates.inherit_unseen(ledger, [claim for claim in word.own_claims if claim.is_lockable])
        # If the user loses a claim that she has made with `claim`, she gets an alert about each change under it. So its
        # files are observed even if they are not lockable.
        lost = [end.claim for end in ledger.ends if end.is_alarming and not end.claim.is_lockable]
        # Any clone may have fetched the merge of a colleague's file, even if it has no lockable files itself.
        awaits_merge = any(has_reported_files(claim) for claim in word.claims)

        scope = Scope(lost=lost, inherited=frozenset(ledger.inherited))
        state.clones.observe(state.registered(), hints, scope, needs_all=bool(lost) or awaits_merge)
        for clone in state.clones.by_key.values():
            ledger_updates.note_merged(ledger, clone.here, clone.take_merged())


def has_reported_files(claim: Claim) -> bool:
    """Return true for a lockable claim whose holder has reported versions, which others can look for in main."""
    return bool(claim.is_lockable and claim.report and claim.report.files)
