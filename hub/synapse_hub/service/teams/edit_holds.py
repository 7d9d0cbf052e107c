"""Keep the claims of edits where the team's ``edits`` wants them: on this machine, or at the owner.

They are in the wrong place after that setting has changed, and in a team that locks after the owner was away.
"""

from __future__ import annotations

import os

import msgspec
from msgspec.structs import replace

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import AUTOMATIC_TTL_SECONDS
from synapse_git.base.repo_paths import paths_to_wire
from synapse_git.client.claiming import RESERVATION
from synapse_hub.core.automatic_claims import local_namespace, task_name
from synapse_hub.core.claim import Claim, comparable
from synapse_hub.core.commands import TakeClaim
from synapse_hub.core.foreign_edits import claims_at
from synapse_hub.core.refusals import Decided
from synapse_hub.service.callers import of_user
from synapse_hub.service.services import Services
from synapse_hub.service.teams.claim_records import narrowed, paths_of
from synapse_hub.team.forwarding import ForwardedRequest


async def move_all(services: Services) -> None:
    """Move what can be moved now. Each path is claimed in its new place before it ends in the old one."""
    claims = services.claims
    await _end_late_grants(services)
    for worktree in claims.worktrees():
        entry = services.hub.state.worktrees.get(worktree)
        if entry is None or not claims.is_in_team(entry.namespace):
            continue
        for claim in claims.in_worktree(worktree):
            if claim.kind is not ClaimKind.AUTOMATIC or claim.task_id.startswith(RESERVATION):
                continue
            if claims.warns(entry.namespace):
                if claim.namespace == entry.namespace:
                    await _move(services, claim, local_namespace(entry.namespace), worktree)
            elif claim.namespace == local_namespace(entry.namespace):
                await _lock(services, claim, entry.namespace)


async def _lock(services: Services, hold: Claim, namespace: str) -> None:
    """Lock the paths of a local hold for the whole team, except those that somebody else has."""
    granting, now = services.team.resolve(namespace), services.hub.now()
    if granting.refusal:
        return
    tree = "" if services.team.exclusion(namespace) == "repository" else hold.worktree
    holding = claims_at(services.claims.state(), namespace, tree, now)
    free = {path for path in paths_of(hold) if all(claim.owner == hold.owner for claim in holding(path))}
    if granting.kind == "remote":
        follower, cache = services.peer_feeds.get(granting.owner), services.leases.of(granting.owner)
        if follower is None or not follower.following:
            return
        free = {path for path in free if not cache.others_may_hold(namespace, tree, path, now)}
    if part := narrowed(hold, free):
        await _move(services, part, namespace, tree)


async def _move(services: Services, claim: Claim, namespace: str, tree: str) -> None:
    granting, paths, principal = services.team.resolve(namespace), paths_of(claim), of_user(os.geteuid())
    is_remote = granting.kind == "remote"
    take = TakeClaim(
        agent=claim.owner,
        namespace=namespace,
        task_id=task_name(f"{services.team.id}/{claim.owner}" if is_remote else claim.owner, tree),
        worktree=tree,
        paths=tuple(sorted(paths)),
        ttl_s=AUTOMATIC_TTL_SECONDS,
        add=True,
    )
    if is_remote:
        body = msgspec.json.encode(replace(take, paths=paths_to_wire(sorted(paths))))
        reply = await services.forwarder.forward(granting.owner, ForwardedRequest("claim", body, take, principal))
        if reply.reason:
            services.claims.note_unanswered(claim.owner, namespace, paths)
            return
    elif not isinstance((await services.transact(replace(take, principal=principal))).outcome, Decided):
        return
    await services.claims.note_taken((namespace, take.task_id), claim.worktree, paths)
    held = {one.key: one for one in services.claims.in_worktree(claim.worktree)}
    ended_meanwhile = paths - paths_of(held[claim.key]) if claim.key in held else paths
    await services.claims.end(claim)
    if ended_meanwhile and (copy := held.get((namespace, take.task_id))):
        await services.claims.end(copy, ended_meanwhile)


async def _end_late_grants(services: Services) -> None:
    """End what the owner granted after the request had timed out. A local hold stands for those edits."""
    unanswered = services.claims.unanswered
    for namespace in {key[0] for key in unanswered}:
        for claim in services.claims.without_worktree(namespace):
            late = [path for path in paths_of(claim) if (namespace, claim.owner, path) in unanswered]
            if late and claim.kind is ClaimKind.AUTOMATIC:
                await services.claims.end(claim, comparable(claim.worktree, late))
