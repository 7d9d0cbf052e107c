"""Join a team with an invitation token from its owner, the hub that grants the team's claims.

`team_admission` is the owner's side. The functions raise `Rejected`.
"""

import asyncio
import base64
from urllib.parse import urlencode

from msgspec.structs import replace

from synapse_git.base import texts
from synapse_git.base.constants import OWNER_DEADLINE_SECONDS
from synapse_git.protocol import tokens
from synapse_git.protocol.teams import Joined
from synapse_git.repo.checkout import canonical
from synapse_hub.core.events import made_from
from synapse_hub.core.namespace_owners import Governed
from synapse_hub.core.refusals import Rejected
from synapse_hub.hub_config import HubFile, Namespace
from synapse_hub.peers import addresses, joining
from synapse_hub.peers.joining import Admission, OpenForPeers, TeamAdmitBody, TeamJoinBody
from synapse_hub.peers.peer_client import Unreachable
from synapse_hub.service.services import Services
from synapse_hub.service.team import kept_checkpoints, team_lifecycle


async def join(services: Services, body: TeamJoinBody, open_for_peers: OpenForPeers) -> Joined:
    """Ask the hub at ``body.url`` for admission, and store it as the owner of its namespace."""
    await services.check_team_file()
    team, url = services.team, body.url.rstrip("/")
    identity = await asyncio.to_thread(team.load_identity)
    fingerprint, secret = _read_token(body, identity.certificate)
    names = team_lifecycle.possible_names(services, body.name)
    if body.listen:
        await _listen(services, names[0], body.listen, open_for_peers)
    own_url = await asyncio.to_thread(addresses.url_of, team.settings.listen)
    application = TeamAdmitBody(
        secret=base64.b64encode(secret).decode(),
        id=names[0],
        key=identity.public,
        url=own_url,
        certificate=base64.b64encode(identity.certificate).decode() if own_url else "",
    )
    certificate = await joining.certificate_at(url, fingerprint)
    # This hub already knows other hubs or teams, which the new team may clash with. Check a preview first, which
    # does not use up the token.
    if team.peers or team.known():
        _, preview = await joining.apply_under_a_free_name(url, certificate, replace(application, look=True), names)
        _check_owner_name(team.settings, preview)
        _check_remotes(services, preview)
    name, admission = await joining.apply_under_a_free_name(url, certificate, application, names)
    namespace = admission.namespace
    was_member = namespace in team.settings.namespaces
    await _store(services, name, url, certificate, admission)
    try:
        converted = await team_lifecycle.convert_claims(services, body, namespace)
    except Rejected as error:
        if was_member:
            raise
        await team_lifecycle.leave(services, namespace)
        fix = "This hub has not joined. Release that claim or leave out --convert, and join with a new token"
        raise Rejected(error.refusal.reason, error.refusal.detail, fix) from None
    # A checkout's setting can name a team before the machine joins it. This hub then has checkpoints of that namespace.
    if team.resolve(namespace).kind == "remote":
        await kept_checkpoints.move(services, namespace, [namespace])
    return made_from(admission, Joined, owner=admission.id, id=name, edits=team.edits(namespace), converted=converted)


def _read_token(body: TeamJoinBody, own_certificate: bytes) -> tuple[bytes, bytes]:
    """Return the fingerprint of the owner's certificate, and the invitation's secret."""
    try:
        fingerprint, secret = tokens.read_token(body.token.strip())
    except ValueError as error:
        raise Rejected(
            "INVALID_REQUEST", f"that is not a valid token: {error}", "Paste it as the owner printed it"
        ) from None
    if tokens.matches_certificate(fingerprint, own_certificate):
        raise Rejected(
            "INVALID_REQUEST",
            "the token was made on this machine, and lets another one in",
            f"Type it on the other machine: synapse-git team join {texts.shell(body.url)}",
        )
    return fingerprint, secret


async def _listen(services: Services, name: str, listen: str, open_for_peers: OpenForPeers) -> None:
    """Start listening for other hubs. Do this before joining, since the request to join has the address."""
    async with services.team.lock:
        before = services.team.settings
        await services.change_team(
            replace(team_lifecycle.named(services, name), listen=team_lifecycle.listen_address(before, listen))
        )
        try:
            await open_for_peers()
        except Rejected:
            await team_lifecycle.restore(services, before, open_for_peers)
            raise


def _check_owner_name(file: HubFile, admission: Admission) -> None:
    """Refuse an owner that has the same name as a hub in another team. Joining would replace that hub's key."""
    known = file.peers.get(admission.id)
    if known is None or known.key == admission.key:
        return
    entry = file.namespaces.get(admission.namespace)
    if entry and entry.owner == admission.id:
        return  # this is the team's known owner, with a new key
    raise Rejected(
        "INVALID_REQUEST",
        f"the owner of {admission.namespace} is called {admission.id}, like another hub that this machine knows",
        "One of the two must leave its teams, and start or join them again with --name NAME",
    )


def _check_remotes(services: Services, admission: Admission) -> None:
    """Refuse a team that includes a repository which already belongs to another team on this machine.

    A commit in that repository could not tell which team's owner to ask.
    """
    # Include the teams that are missing from hub.toml but still in the journal, since clients use those too.
    teams: dict[str, Governed | Namespace] = {**services.hub.state.team.governed, **services.team.settings.namespaces}
    added = {*map(canonical, admission.remotes)}
    # When rejoining, check only the new repositories. An earlier release may have allowed one to be in two teams.
    if joined := teams.pop(admission.namespace, None):
        added -= {*map(canonical, joined.remotes)}
    for name, entry in teams.items():
        taken = added.intersection(map(canonical, entry.remotes))
        if not taken:
            continue
        remote, operand = min(taken), texts.shell_operand(name)
        if name in services.team.owned():
            keep = f"To keep {name}, take the repository out of it with `team init --remove-remote`"
        else:
            keep = f"If its owner has taken the repository out of {name}, join {name} again first"
        raise Rejected(
            "INVALID_REQUEST",
            f"the repository {remote} of {admission.namespace} belongs to {name} on this machine",
            f"The token was not used. {keep}. Otherwise leave that team first: synapse-git team leave {operand}",
        )


async def _store(services: Services, name: str, url: str, certificate: str, admission: Admission) -> None:
    """Save the team and its owner in hub.toml. ``name`` is this hub's name in the team."""
    async with services.team.lock:
        before = team_lifecycle.named(services, name)
        known = before.namespaces.get(admission.namespace)
        file = joining.with_owner(before, url, certificate, admission)
        if known is not None and known.owner != admission.id:
            if not await _has_taken_over(services, known, admission):
                raise Rejected(
                    "CONTESTED",
                    f"{admission.namespace} is owned by {known.owner} as far as this hub knows, not by {admission.id}",
                    f"Join the team of {known.owner}, or leave it first: "
                    f"synapse-git team leave {texts.shell_operand(admission.namespace)}",
                )
            file = joining.without_unused_peers(file)
            services.leases.of(known.owner).forget(admission.namespace)
        await services.change_team(file)
        if known is not None:
            services.peer_feeds.reconnect(admission.id)


async def _has_taken_over(services: Services, known: Namespace, admission: Admission) -> bool:
    """Return true if the admitting hub has replaced the ``known`` owner, which no longer grants claims."""
    # The term is a counter that rises each time the team changes owner.
    if admission.term <= known.term or known.owner == services.team.id:
        return False
    # Ask the old owner who its successor is. If it names one or does not answer, it counts as replaced.
    target = f"/v2/team/successor?{urlencode({'namespace': admission.namespace})}"
    try:
        reply = await services.team.client(known.owner).ask("GET", target, {}, deadline_s=OWNER_DEADLINE_SECONDS)
    except Unreachable:
        return True
    return not reply.reason
