"""Check a claim against the others in its checkout, although a team keeps them in different trees or hubs.

Spec: INV-ME-2
"""

from __future__ import annotations

from msgspec.structs import replace

from synapse_git.base.repo_paths import ROOT
from synapse_hub.core.claim import Claim
from synapse_hub.core.claim_changes import decide_handoff
from synapse_hub.core.commands import HandOff, ProbeClaim, TakeClaim
from synapse_hub.core.events import made_from
from synapse_hub.core.grant_claim import decide_probe
from synapse_hub.core.refusals import Refusal
from synapse_hub.core.state import State, with_claim
from synapse_hub.service.services import Services
from synapse_hub.service.teams.claim_records import narrowed, paths_of
from synapse_hub.writer import Answered


def probe_for(services: Services, command: TakeClaim, typed_in: str) -> ProbeClaim | None:
    """Make the probe that checks a team's claim against its checkout's holds; None if the grant sees them all."""
    if command.paths is None or not services.claims.is_in_team(command.namespace):
        return None
    worktree = command.worktree or typed_in
    is_granted_there = bool(command.worktree) and services.team.resolve(command.namespace).kind == "local"
    if is_granted_there or not worktree.startswith("wt:"):
        return None
    return made_from(command, ProbeClaim, worktree=worktree)


def refusal_by_team_claims(services: Services, command: TakeClaim) -> Refusal | None:
    """Check a claim that stays on this machine, as a landing's does, against the team's claims from its checkout."""
    claims, entry = services.claims, services.hub.state.worktrees.get(command.worktree or "")
    if entry is None or command.paths is None or command.namespace == entry.namespace:
        return None
    held = claims.in_worktree(entry.worktree)
    if not any(claims.is_in_team(claim.namespace) for claim in held):
        return None
    outcome = decide_probe(_state_of(held), command, services.hub.now())
    return outcome if isinstance(outcome, Refusal) else None


def refusal_by_other_tree(services: Services, command: TakeClaim, typed_in: str) -> Refusal | None:
    """Check a team's claim against those from its checkout that predate a change of the team's `exclusion`.

    They are in another tree, so the grant does not see them.
    """
    worktree = command.worktree or typed_in
    if command.paths is None or command.worktree is None or not worktree.startswith("wt:"):
        return None
    granted, unseen = services.claims.state().claims, []
    for part in services.claims.in_worktree(worktree):
        claim = granted.get(part.key, part)
        is_probed = claim.worktree == worktree and claim.key in services.hub.state.claims
        if claim.namespace == command.namespace and claim.worktree != command.worktree and not is_probed:
            unseen.append(part)
    outcome = decide_probe(_state_of(unseen), replace(command, worktree=worktree), services.hub.now())
    return outcome if isinstance(outcome, Refusal) else None


def refusal_of_handoff(services: Services, command: HandOff) -> Refusal | None:
    """Refuse a handoff after which two agents would hold one path in a checkout."""
    for worktree in services.claims.worktrees():
        held = services.claims.in_worktree(worktree)
        if len({claim.namespace for claim in held}) > 1:
            outcome = decide_handoff(_state_of(held), command, services.hub.now())
            if isinstance(outcome, Refusal) and outcome.reason == "SCOPE_CONFLICT":
                return outcome
    return None


def _state_of(claims: list[Claim]) -> State:
    state = State()
    for claim in claims:
        state = with_claim(state, claim.key, claim)
    return state


async def confirm(services: Services, probe: ProbeClaim, before: Claim | None) -> Answered | None:
    """Note the checkout of a granted claim. If an edit there was quicker, give the new paths back and refuse.

    ``before``: what the task held until the grant.
    """
    claims, key, worktree = services.claims, (probe.namespace, probe.task_id), probe.worktree or ""
    paths = set(probe.paths or (ROOT,))
    await claims.note_taken(key, worktree, paths)
    answered = await services.transact(probe)
    if not isinstance(answered.outcome, Refusal):
        return None
    granted = claims.state().claims.get(key)
    if granted and (added := narrowed(granted, paths - paths_of(before) if before else paths)):
        await claims.end(replace(added, worktree=worktree))
    return answered
