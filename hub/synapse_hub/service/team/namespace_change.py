"""Move claims to another namespace (project), or end them and notify their holders.

This is needed when a machine starts, joins or leaves a team, or a checkout changes project. The new namespace's claims
may be granted by another hub, its "owner". A "tree" is where a claim counts: a worktree's id, '' for the whole project,
or `NAMES_TREE` for named locks.
"""

import os
from collections.abc import Sequence
from typing import Any

from msgspec.structs import replace

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import DEFAULT_TTL_SECONDS, HUB_AGENT, LANDING_QUEUE, NAMES_TREE
from synapse_git.base.repo_paths import from_wire
from synapse_git.repo.checkout import canonical
from synapse_hub.core import notices
from synapse_hub.core.automatic_claims import local_namespace
from synapse_hub.core.claim import Claim
from synapse_hub.core.commands import (
    AdoptClaim,
    ReleaseClaim,
    SaveCheckpoint,
    SendMessage,
    TakeClaim,
    UpdateTask,
    YieldClaims,
)
from synapse_hub.core.decide import decide
from synapse_hub.core.refusals import Refusal
from synapse_hub.core.state import apply_all
from synapse_hub.peers.joining import LocalRepository
from synapse_hub.service.callers import of_user
from synapse_hub.service.services import Services
from synapse_hub.service.team import claim_work
from synapse_hub.service.team.claim_records import paths_of


def stays_on_machine(services: Services, claim: Claim, namespace: str) -> bool:
    """Return true if the claim must not be moved into the team ``namespace``.

    That holds for the claims of `synapse-git land`. It also holds for an edit's claim that is local to this machine:
    `edit_holds` moves such a claim if the team's settings require it.
    """
    if not services.claims.is_in_team(namespace) or claim.namespace == namespace:
        return False
    if claim.kind is ClaimKind.AUTOMATIC:
        # With `edits = "warn"`, all claims of edits are local. A team's local claims are in its `local_namespace`.
        return services.claims.warns(namespace) or claim.namespace == local_namespace(namespace)
    # `land` claims the worktree that it merges, and the named lock that makes landings run one after another.
    return claim.kind is ClaimKind.LANDING or (claim.worktree, claim.paths) == (NAMES_TREE, (LANDING_QUEUE,))


async def _note_origin(services: Services, claim: Claim, namespace: str) -> None:
    """Record in which worktree the moved claim was taken. A named lock has no worktree."""
    if claim.worktree != NAMES_TREE:
        await services.claims.note_taken((namespace, claim.task_id), claim.worktree, paths_of(claim))


async def move(services: Services, claim: Claim, namespace: str, tree: str) -> Refusal | None:
    """Move a claim to ``tree`` of ``namespace``. Return the refusal if it cannot move, and otherwise None.

    If its holder already has a task of the same name there, that task gets the paths of both claims.
    """
    ownership = services.team.resolve(namespace)
    if ownership.refusal:
        return ownership.refusal
    is_granted_here = claim.key in services.hub.state.claims
    if ownership.kind == "local" and is_granted_here:
        # End the waits in the old namespace first, or a waiter would be granted the paths that the claim leaves there.
        services.waiters.interrupt(claim.namespace)
        outcome = (await services.transact(_adoption(claim, namespace, tree))).outcome
        if isinstance(outcome, Refusal):
            return outcome
        await _note_origin(services, claim, namespace)
        return None
    if not services.claims.state().live(claim.key, services.hub.now()):
        return None  # the claim has ended while other claims were being moved
    if refusal := await _claim_at(services, ownership.remote_owner, claim, namespace, tree):
        return refusal
    services.waiters.interrupt(claim.namespace)
    if is_granted_here:
        # `YieldClaims` ends the original in this hub's journal, now that the copy has been granted.
        await services.transact(YieldClaims(tasks=(claim.key,)))
    else:
        await services.claims.end(claim)
    return None


async def take_away(services: Services, held: Sequence[Claim], reason: str) -> list[str]:
    """End claims, and tell their holders why. Returns the tasks that have ended."""
    ended = []
    for claim in held:
        if services.team.resolve(claim.namespace).kind == "remote":
            # The claim may be in this hub's journal, at the owner, or both. End it in both places.
            await services.transact(YieldClaims(tasks=(claim.key,)))
            await services.claims.end(claim)
            await tell_of_end(services, claim, reason)
        else:
            task: dict[str, Any] = {"agent": HUB_AGENT, "namespace": claim.namespace, "task_id": claim.task_id}
            answered = await services.transact(ReleaseClaim(**task, force=True, reason_text=reason))
            if isinstance(answered.outcome, Refusal):
                continue
        ended.append(claim.task_id)
    return ended


async def take_from_machine(services: Services, namespace: str, hub: str, reason: str) -> list[str]:
    """End the claims of the machine ``hub`` in a team that this hub owns. Returns the tasks that have ended."""
    claims = [claim for claim in services.hub.state.claims.values() if claim.namespace == namespace]
    # A lockable file that was taken over from that machine must not return to it.
    for claim in claims:
        for part in claim.earlier:
            if part.holder.startswith(f"{hub}/"):
                await claim_work.drop_earlier(services, claim, part.epoch, [*map(from_wire, part.paths)])
    # Go by the holder's name. After a handoff to an agent that has never held a claim, the principal is the giver's.
    held = [claim for claim in claims if claim.holder.startswith(f"{hub}/")]
    return await take_away(services, held, reason)


async def tell_of_end(services: Services, claim: Claim, reason: str) -> None:
    """Notify the holder that a claim has ended. Use this if no event in this hub's journal notifies it."""
    if text := notices.taken_by_hub(services.hub.state, claim, reason):
        await services.transact(SendMessage(agent=HUB_AGENT, to=claim.holder, body=text))


def _adoption(claim: Claim, namespace: str, tree: str) -> AdoptClaim:
    """Build the command that replaces ``claim`` with an equal claim in ``tree`` of ``namespace``."""
    take = TakeClaim(
        agent=claim.holder,
        namespace=namespace,
        task_id=claim.task_id,
        worktree=tree,
        ttl_s=claim.ttl_s,
        note=claim.note,
        add=True,
        process=claim.process,
        origin=claim.origin,
        until_merged=claim.until_merged,
        principal=claim.principal or of_user(os.geteuid()),  # a claim cached from another hub has no principal
        paths=tuple(map(from_wire, claim.paths)),
    )
    return AdoptClaim(task=claim.key, take=take)


async def _claim_at(services: Services, owner: str, claim: Claim, namespace: str, tree: str) -> Refusal | None:
    """Ask the hub ``owner`` ('' for this hub) to grant a copy of ``claim``, with its checkpoint and status."""
    take = _adoption(claim, namespace, tree).take
    if owner and (claim.process or claim.kind is ClaimKind.COMMAND):
        # The owner cannot see when the process ends, so limit the lease.
        take = replace(take, ttl_s=min(claim.ttl_s, DEFAULT_TTL_SECONDS))
    task: dict[str, Any] = {"agent": claim.holder, "namespace": namespace, "task_id": claim.task_id}
    refusal = await services.forwarder.submit(owner, take)
    if not refusal and claim.checkpoint is not None:
        refusal = await services.forwarder.submit(owner, SaveCheckpoint(**task, data=claim.checkpoint))
    if not refusal and claim.status != "claimed":
        refusal = await services.forwarder.submit(owner, UpdateTask(**task, status=claim.status))
    if not refusal:
        await _note_origin(services, claim, namespace)
    return refusal


# ---- all claims of this machine at once ----


async def convert(services: Services, repositories: Sequence[LocalRepository], namespace: str) -> list[str] | Refusal:
    """Move the claims of those ``repositories`` that belong to ``namespace`` into that namespace.

    Return the moved tasks. If one claim is refused, move none, and return the refusal.
    """
    ownership, now = services.team.resolve(namespace), services.hub.now()
    remotes = set(map(canonical, services.team.settings.namespaces[namespace].remotes))
    sources = {repository.namespace for repository in repositories if _belongs(repository, namespace, remotes)}
    # The team's `exclusion` setting says whether its claims count in all checkouts, or only in their own.
    is_project_wide = services.team.exclusion(namespace) == "repository"
    moves = [
        (claim, "" if is_project_wide and claim.worktree != NAMES_TREE else claim.worktree)
        for key, claim in sorted(services.hub.state.claims.items())
        if key[0] in sources and claim.live(now) and not stays_on_machine(services, claim, namespace)
    ]
    moves = [(claim, tree) for claim, tree in moves if (claim.namespace, claim.worktree) != (namespace, tree)]
    if ownership.kind == "remote":
        refusal = await _convert_at_owner(services, ownership.owner, moves, namespace)
    else:
        refusal = await _convert_here(services, moves, namespace)
    return refusal or [claim.task_id for claim, _ in moves]


def _belongs(repository: LocalRepository, namespace: str, remotes: set[str]) -> bool:
    """Return true if the repository's settings name ``namespace``, or name none and it has one of ``remotes``."""
    if repository.configured:
        return repository.configured == namespace
    return not remotes.isdisjoint(map(canonical, repository.remotes))


async def _convert_here(services: Services, moves: Sequence[tuple[Claim, str]], namespace: str) -> Refusal | None:
    """Move claims within this hub. Try all moves on a copy of the state first, to find any refusal."""
    trial_state, now = services.hub.state, services.hub.now()
    for claim, tree in moves:
        outcome = decide(trial_state, _adoption(claim, namespace, tree), now)
        if isinstance(outcome, Refusal):
            return outcome
        trial_state = apply_all(trial_state, outcome.events)
    for claim, tree in moves:
        if refusal := await move(services, claim, namespace, tree):
            return refusal
    return None


async def _convert_at_owner(
    services: Services, owner: str, moves: Sequence[tuple[Claim, str]], namespace: str
) -> Refusal | None:
    """Copy the claims to ``owner``, and then end the originals. After a refusal, release the new copies."""
    held_before = {claim.key for _, claim in services.leases.own(services.hub.now())}
    for index, (claim, tree) in enumerate(moves):
        if refusal := await _claim_at(services, owner, claim, namespace, tree):
            for copied, _ in moves[: index + 1]:
                if (namespace, copied.task_id) not in held_before:
                    release = ReleaseClaim(agent=copied.holder, namespace=namespace, task_id=copied.task_id)
                    await services.forwarder.submit(owner, release)
            return refusal
    for claim, _ in moves:
        services.waiters.interrupt(claim.namespace)
    await services.transact(YieldClaims(tasks=tuple(claim.key for claim, _ in moves)))
    return None
