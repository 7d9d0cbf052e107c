"""Build the report for `synapse-git team status`: this hub's teams, its peers, and their problems.

A "peer" is another machine's hub. A team is identified by its "namespace", and its "owner" is the hub that grants its
claims. A `Follower` reads a peer's stream of events, its "feed". The teams are configured in hub.toml, and the hub's
durable log (the "journal") records them too.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress

from msgspec.structs import replace

from synapse_git import __version__
from synapse_git.base import texts
from synapse_git.base.constants import OWNER_VERDICT_DEADLINE_SECONDS
from synapse_git.base.unchecked_changes import SEE_STATUS
from synapse_git.protocol.teams import NamespaceStatus, PeerStatus, Standing, TeamProblem, TeamStatus
from synapse_hub import hub_config
from synapse_hub.core.refusals import Rejected
from synapse_hub.peers import addresses, dismissal
from synapse_hub.peers.feed_client import Follower
from synapse_hub.peers.invitations import OpenInvitation
from synapse_hub.peers.membership import Ownership
from synapse_hub.service.services import Services
from synapse_hub.service.team import team_admission


async def status(services: Services) -> TeamStatus:
    """Build the reply to ``GET /v2/team``."""
    # A warning if hub.toml has changed since the hub read it, or else ''.
    config_warning = await asyncio.to_thread(services.team.unread_change)
    tokens = []
    # The status must be available when the store of tokens is not. A standby's store may be a database that hangs.
    if services.team.owned() and not services.hub.behind:
        with suppress(Rejected):
            tokens = await team_admission.read_only_tokens(services)
    # `owners` is set if several hubs share this hub's journal in a database. One leads, and the others stand by.
    file, owners, now = services.team.settings, services.team.owners, services.hub.now()
    return TeamStatus(
        id=file.id,
        version=__version__,
        listen=str(file.listen or ""),
        shut=_why_not_listening(services),
        broken=services.team.problem,
        unread=config_warning,
        faults=hub_config.peer_faults(file),
        hubs=owners.known if owners else (),
        database=owners.database if owners else None,
        peers=[_peer(services, name) for name in file.peers],
        namespaces=[_namespace(services, name, tokens) for name in services.team.known()],
        # The number of claims that this hub's agents hold at other hubs.
        receipts=sum(1 for _ in services.leases.own(now)),
        now=now,
    )


def _peer(services: Services, name: str) -> PeerStatus:
    entry = services.team.peers[name]
    reported = services.team.lacking_hooks.get(name, ())
    peer = PeerStatus(
        id=name,
        url=entry.url,
        version=services.team.versions.get(name, ""),
        connected=services.feed.connections[name] > 0 and not _is_cut_off(services, name),
        # `also` has the further addresses at which the peer may be reachable.
        standbys=entry.also,
        lacks_hooks=[namespace for namespace in reported if services.team.is_member(name, namespace)],
    )
    follower = services.peer_feeds.get(name)
    if follower is None:
        return peer
    return replace(
        peer,
        standing=_standing(follower),
        heard_at=follower.heard_at,
        detail=follower.outage,
        claims=len(services.leases.of(name)),
        standbys=entry.also if follower.standbys is None else follower.standbys,
    )


def _standing(follower: Follower) -> Standing:
    if follower.is_in_contact:
        return "following"
    return "unreachable" if follower.outage else "starting"


def _namespace(services: Services, name: str, tokens: Sequence[OpenInvitation]) -> NamespaceStatus:
    entry, ownership = services.team.settings.namespaces.get(name), services.team.resolve(name)
    governed = services.hub.state.team.governed
    # If hub.toml has lost the namespace, use the journal's record of it, which is in `governed`.
    known = entry or governed[name]
    return NamespaceStatus(
        namespace=name,
        ownership=ownership.kind,
        owner=ownership.owner or known.owner,
        exclusion=known.exclusion,
        edits=services.team.edits(name),
        remotes=known.remotes,
        members=entry.members if entry and entry.owner == services.team.id else (),
        detail=ownership.refusal.detail if ownership.refusal else "",
        problem=problem(services, name, ownership),
        read_only_until=[token.expires_at for token in tokens if token.namespace == name],
    )


def problem(services: Services, name: str, ownership: Ownership) -> TeamProblem | None:
    """Return the problem that keeps the team ``name`` from working on this machine, if there is one."""
    if ownership.refusal:
        return TeamProblem("nobody_grants", ownership.refusal.detail, ownership.refusal.fix)
    if ownership.kind == "local":
        return _owners_problem(services, name)
    follower = services.peer_feeds.get(ownership.owner)
    if follower is None or services.hub.behind:
        return None
    if name in follower.dismissed:
        refusal = dismissal.refusal(ownership.owner, name)
        return TeamProblem("removed", refusal.detail, refusal.fix)
    is_overdue = services.hub.now() - follower.began_at >= OWNER_VERDICT_DEADLINE_SECONDS
    if follower.is_in_contact or not (follower.outage or is_overdue):
        return None
    detail = f"{ownership.owner}, the owner of {name}, cannot be reached, so you hear of no new claims or conflicts"
    return TeamProblem("unreachable", detail, SEE_STATUS)


def _owners_problem(services: Services, name: str) -> TeamProblem | None:
    """Return the problem that keeps the members from reaching this hub, which owns the team ``name``."""
    team, operand = services.team, texts.shell_operand(name)
    if why := _why_not_listening(services):
        advice = "Free that address, or choose another"
        if team.has_lost_address():
            advice = "If it does not come back, choose another, at which the members join again"
        return TeamProblem(
            "cannot_listen",
            f"this machine cannot listen at {team.settings.listen}, so no member of {name} can reach it: {why}",
            f"{advice}: synapse-git team init --listen HOST:PORT {operand}",
        )
    members = team.members_of([name]) if name in team.settings.namespaces else set()
    reached_at = {team.reached_at[member] for member in members if member in team.reached_at}
    if reached_at and all(map(addresses.is_lost, reached_at)):
        return TeamProblem(
            "cannot_listen",
            f"this machine no longer has the address {texts.few(sorted(reached_at))}, which the members of {name} used",
            "If it does not come back, have them join again at the new one: "
            f"synapse-git team invite --uses {len(members)} {operand}",
        )
    return None


def _why_not_listening(services: Services) -> str:
    if services.team.has_lost_address():
        return f"the address {services.team.bound_to} is no longer this machine's"
    return services.team.closed.get("listen", "")


def _is_cut_off(services: Services, peer: str) -> bool:
    """Return true if ``peer`` connected to an address that this machine no longer has.

    Such a connection is dead, but still looks open here for many minutes.
    """
    address = services.team.reached_at.get(peer)
    return address is not None and addresses.is_lost(address)
