"""Take a team over from its owner (the hub that grants its claims), which the user has declared dead.

A hub cannot tell a dead owner from an unreachable one. So the takeover is refused until no machine can still rely on a
cached lease from that owner. This hub then continues with the claims that the owner last reported.

Spec: INV-MH-1
"""

from msgspec.structs import replace

from synapse_git.base import texts
from synapse_git.base.constants import DEFAULT_TTL_SECONDS, REVOCATION_SECONDS
from synapse_hub.core.claim import Claim
from synapse_hub.core.handover import Holdings, InheritNamespace, holdings_of
from synapse_hub.core.refusals import Refusal, Rejected
from synapse_hub.service.services import Services

# Each grant gets a higher number, its epoch. The dead owner may have issued epochs that this hub never saw, so continue
# this far above the highest known one.
_EPOCH_MARGIN = 1_000_000
# A placeholder. The owner's reports do not say whose quota a claim is charged to.
_PRINCIPAL = "inherited"


async def take_over(services: Services, namespace: str) -> int:
    """Make this hub the namespace's owner. Return the number of claims taken over. Raises: Rejected."""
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
    # The term counts how often the namespace has changed owners.
    command = InheritNamespace(
        namespace=namespace, owner=team.id, giver=entry.owner, term=entry.term + 1, holdings=holdings
    )
    # The dead owner stays in the list of members, so that the two hubs notice each other if it comes back.
    members = {name: team.peers[name] for name in entry.members if name != entry.owner}
    await services.transfers.accept(command, members)
    return len(holdings.claims)


def _safe_at(services: Services, owner: str) -> float:
    """Return the time, by the lease clock, at which the owner will have been silent for long enough."""
    # The follower reads the owner's feed of changes. Count from its last batch, or else from when it began to try.
    follower = services.peer_feeds.get(owner)
    silent_since = (follower.heard_at or follower.began_at) if follower else services.hub.now()
    # Without a `hub_id`, the cache has never received the owner's claims. Then wait until a lease of the default length
    # would have expired.
    return silent_since + (REVOCATION_SECONDS if services.leases.of(owner).hub_id else DEFAULT_TTL_SECONDS)


def _last_known(services: Services, namespace: str, owner: str) -> Holdings:
    """Return the namespace's claims and other state, as far as this hub knows them."""
    now = services.hub.now()
    # This hub has claims of its own here only if it was still transferring the namespace to the owner that died.
    own_holdings = holdings_of(services.hub.state, namespace, now)
    reported = tuple(
        _inherited(cached.claim, "" if cached.host == services.team.id else cached.host)
        for cached in services.leases.of(owner).all(now)
        if cached.claim and cached.claim.namespace == namespace
    )
    claims = reported or own_holdings.claims
    epoch = max([own_holdings.epoch, *(claim.epoch for claim in claims)]) + _EPOCH_MARGIN
    # `answers` are the stored replies to commands with idempotency keys. None are taken over.
    return replace(own_holdings, claims=claims, epoch=epoch, answers=())


def _inherited(claim: Claim, host: str) -> Claim:
    """Convert a cached claim to a granted one. ``host`` is the hub of the claim's holder, or '' for this hub.

    A cached lease may end before the real one, since the owner's answer took time to arrive. So it is extended here.
    """
    principal = f"{host}/{_PRINCIPAL}" if host else _PRINCIPAL
    return replace(claim, principal=principal, lease_expires_at=claim.lease_expires_at + REVOCATION_SECONDS)
