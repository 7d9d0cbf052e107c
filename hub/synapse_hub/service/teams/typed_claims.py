"""Make a claim meet the others in its checkout, although a team keeps them in different trees or hubs.

Spec: INV-ME-2
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable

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


async def take(
    services: Services,
    command: TakeClaim,
    typed_in: str,
    check: Callable[[ProbeClaim], Awaitable[Answered]],
    grant: Callable[[TakeClaim], Awaitable[bool]],
) -> Answered | None:
    """Have a claim granted once the others in its checkout allow it. Returns their refusal, if there is one.

    ``check`` decides a probe on this hub, and may wait. ``grant`` asks the hub that grants, and tells whether it has.
    """
    key, began = (command.namespace, command.task_id), services.hub.now()
    if refusal := _refusal_by_team_claims(services, command):
        return Answered(refusal, services.hub.state.seq, began)
    probe = _probe_for(services, command, typed_in)
    if probe is None:
        if await grant(command) and command.paths is not None:
            await services.claims.note_taken(key, "", command.paths or (ROOT,))
        return None
    answered = await check(probe)
    if isinstance(answered.outcome, Refusal):
        return answered
    if command.wait_s and (waited_s := int(answered.now - began)):
        command = replace(command, wait_s=max(0.0, command.wait_s - waited_s))
    before = services.claims.state().claims.get(key)
    return await _confirm(services, probe, before) if await grant(command) else None


def _probe_for(services: Services, command: TakeClaim, typed_in: str) -> ProbeClaim | None:
    """The check of a team's claim against the holds in its checkout; None if the grant itself sees them all."""
    if command.paths is None or not services.claims.is_in_team(command.namespace):
        return None
    worktree = command.worktree or typed_in
    is_granted_there = bool(command.worktree) and services.team.resolve(command.namespace).kind == "local"
    if is_granted_there or not worktree.startswith("wt:"):
        return None
    return made_from(command, ProbeClaim, worktree=worktree)


def _refusal_by_team_claims(services: Services, command: TakeClaim) -> Refusal | None:
    """Check a claim that stays on this machine, as a landing's does, against the team's claims from its checkout."""
    claims, entry = services.claims, services.hub.state.worktrees.get(command.worktree or "")
    if entry is None or command.paths is None or command.namespace == entry.namespace:
        return None
    held = claims.in_worktree(entry.worktree)
    if not any(claims.is_in_team(claim.namespace) for claim in held):
        return None
    outcome = decide_probe(_state_of(held), command, services.hub.now())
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


async def _confirm(services: Services, probe: ProbeClaim, before: Claim | None) -> Answered | None:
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
