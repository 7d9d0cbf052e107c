"""Move the automatic claims of edits to the hub at which the team's `edits` setting wants them.

With `warn`, an edit takes a "hold": a claim that exists only on this machine. With `lock`, the team's owner (the hub
that grants its claims) locks the file for all machines.

Claims end up in the wrong place in two ways. Either the setting has changed, or it is `lock` and edits took holds while
the owner was unreachable.
"""

import os

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import AUTOMATIC_TTL_SECONDS
from synapse_git.client.claiming import RESERVATION
from synapse_hub.core.automatic_claims import local_namespace, task_name
from synapse_hub.core.claim import Claim, comparable
from synapse_hub.core.commands import TakeClaim
from synapse_hub.core.foreign_edits import claims_at
from synapse_hub.service.callers import of_user
from synapse_hub.service.services import Services
from synapse_hub.service.team.claim_records import narrowed, paths_of


async def move_all(services: Services) -> None:
    """Move the claims that can be moved now.

    Each path is claimed in its new place before it is released in the old one.
    """
    claims = services.claims
    await _end_late_grants(services)
    for worktree in claims.worktrees():
        entry = services.hub.state.worktrees.get(worktree)
        if entry is None or not claims.is_in_team(entry.namespace):
            continue
        for claim in claims.in_worktree(worktree):
            # A reservation, as from `claim --for-edit`, has the automatic kind too, but no edit has taken it.
            if claim.kind is not ClaimKind.AUTOMATIC or claim.task_id.startswith(RESERVATION):
                continue
            # Holds are stored in the team's `local_namespace`, and the claims for all machines in the team's own
            # namespace.
            if claims.warns(entry.namespace):
                if claim.namespace == entry.namespace:
                    await _move(services, claim, local_namespace(entry.namespace), worktree)
            elif claim.namespace == local_namespace(entry.namespace):
                await _lock(services, claim, entry.namespace)


async def _lock(services: Services, hold: Claim, namespace: str) -> None:
    """Turn a hold into a claim for the whole team, except on the paths that somebody else has claimed."""
    ownership, now = services.team.resolve(namespace), services.hub.now()
    # A refusal means that no hub can grant claims in the namespace now.
    if ownership.refusal:
        return
    # The "tree" is where a claim counts: '' for all checkouts of the project, or else one worktree.
    tree = "" if services.team.exclusion(namespace) == "repository" else hold.worktree
    claims_on = claims_at(services.claims.state(), namespace, tree, now)
    free = {path for path in paths_of(hold) if all(claim.holder == hold.holder for claim in claims_on(path))}
    if ownership.kind == "remote":
        follower, cache = services.peer_feeds.get(ownership.owner), services.leases.of(ownership.owner)
        # The cache of the owner's claims is current only while this hub receives the owner's feed of changes.
        if follower is None or not follower.following:
            return
        free = {path for path in free if not cache.others_may_hold(namespace, tree, path, now)}
    if part := narrowed(hold, free):
        await _move(services, part, namespace, tree)


async def _move(services: Services, claim: Claim, namespace: str, tree: str) -> None:
    """Claim the paths of ``claim`` in ``tree`` of ``namespace``. If that succeeds, release ``claim``."""
    ownership, paths = services.team.resolve(namespace), paths_of(claim)
    is_remote = ownership.kind == "remote"
    take = TakeClaim(
        agent=claim.holder,
        namespace=namespace,
        task_id=task_name(f"{services.team.id}/{claim.holder}" if is_remote else claim.holder, tree),
        worktree=tree,
        paths=tuple(sorted(paths)),
        ttl_s=AUTOMATIC_TTL_SECONDS,
        add=True,
        principal=of_user(os.geteuid()),
    )
    if await services.forwarder.submit(ownership.remote_owner, take):
        if is_remote:
            services.claims.note_unanswered(claim.holder, namespace, paths)
        return
    await services.claims.note_taken((namespace, take.task_id), claim.worktree, paths)
    # Some paths may have been released while the request was under way. Release those in the new claim too.
    held = {current.key: current for current in services.claims.in_worktree(claim.worktree)}
    ended_meanwhile = paths - paths_of(held[claim.key]) if claim.key in held else paths
    await services.claims.end(claim)
    if ended_meanwhile and (copy := held.get((namespace, take.task_id))):
        await services.claims.end(copy, ended_meanwhile)


async def _end_late_grants(services: Services) -> None:
    """Release the claims that the owner granted after this hub's request had timed out.

    Those edits are protected by local holds instead.
    """
    unanswered = services.claims.unanswered
    for namespace in {key[0] for key in unanswered}:
        # A late grant belongs to no worktree, because this hub records the worktree only after an answer.
        for claim in services.claims.without_worktree(namespace):
            late = [path for path in paths_of(claim) if (namespace, claim.holder, path) in unanswered]
            if late and claim.kind is ClaimKind.AUTOMATIC:
                await services.claims.end(claim, comparable(claim.worktree, late))
