"""Takes a namespace over from an owner that the user declares dead. Spec: INV-MH-1

A hub cannot tell a dead owner from an unreachable one. It waits until no cached lease can count any more, and goes on
with the claims that it last heard of.
"""

from __future__ import annotations

from msgspec.structs import replace

from synapse_git.base import texts
from synapse_git.base.constants import DEFAULT_TTL_SECONDS, REVOCATION_SECONDS
from synapse_hub.core.claim import Claim
from synapse_hub.core.handover import Holdings, InheritNamespace, holdings_of
from synapse_hub.core.refusals import Refusal, Rejected
from synapse_hub.service.services import Services

# Epochs continue this far above the highest that is known, since the dead owner may have issued more.
_EPOCH_MARGIN = 1_000_000
# The feed does not tell whose quota a claim is charged to.
_PRINCIPAL = "inherited"


async def take_over(services: Services, namespace: str) -> int:
    """Own the namespace from now on. Returns the number of claims that continue here. Raises: Rejected."""
    team, entry = services.team, services.transfers.entry(namespace)
    if entry.owner == team.id:
        return 0
    if not isinstance(await services.forwarder.ask(entry.owner, "/v2/ping", b"{}"), Refusal):
        raise Rejected(
            "INVALID_REQUEST",
            f"{entry.owner} answers, so it can transfer {namespace} itself",
            f"Type it there: synapse-git team transfer {texts.shell_operand(namespace)} {team.id}",
        )
    if (wait_s := _safe_at(services, entry.owner) - services.hub.now()) > 0:
        raise Rejected(
            "LEASE_LIVE",
            f"what {entry.owner} granted in {namespace} may count elsewhere for another {texts.span(wait_s + 1)}",
            f"Type it again then. If {entry.owner} may come back, wait for it instead",
        )
    holdings = _last_known(services, namespace, entry.owner)
    command = InheritNamespace(
        namespace=namespace, owner=team.id, giver=entry.owner, term=entry.term + 1, holdings=holdings
    )
    # The dead owner stays a member, so that the two notice each other if it comes back.
    members = {name: team.peers[name] for name in entry.members if name != entry.owner}
    await services.transfers.accept(command, members)
    return len(holdings.claims)


def _safe_at(services: Services, owner: str) -> float:
    """When the owner has been silent for long enough, by the lease clock."""
    follower = services.peer_feeds.get(owner)
    silent_since = (follower.heard_at or follower.began_at) if follower else services.hub.now()
    # If nothing is known of its claims, wait until those of the default length have expired.
    return silent_since + (REVOCATION_SECONDS if services.leases.of(owner).hub_id else DEFAULT_TTL_SECONDS)


def _last_known(services: Services, namespace: str, owner: str) -> Holdings:
    now = services.hub.now()
    # Not empty only if this hub was still handing the namespace over to the dead one.
    frozen = holdings_of(services.hub.state, namespace, now)
    heard = tuple(
        _inherited(cached.claim, "" if cached.host == services.team.id else cached.host)
        for cached in services.leases.of(owner).all(now)
        if cached.claim and cached.claim.namespace == namespace
    )
    claims = heard or frozen.claims
    epoch = max([frozen.epoch, *(claim.epoch for claim in claims)]) + _EPOCH_MARGIN
    return replace(frozen, claims=claims, epoch=epoch, answers=())


def _inherited(claim: Claim, host: str) -> Claim:
    """Convert a cached claim to a granted one. A cached lease ends early for safety, so it is extended."""
    principal = f"{host}/{_PRINCIPAL}" if host else _PRINCIPAL
    return replace(claim, principal=principal, lease_expires_at=claim.lease_expires_at + REVOCATION_SECONDS)
