"""Start, join and leave a team; admit and remove members. Functions raise `Rejected`, and return documents."""

from __future__ import annotations

import asyncio
import base64
import time
from collections.abc import Awaitable, Callable, Sequence
from typing import Any
from urllib.parse import urlencode

import msgspec

from synapse_git.base import texts
from synapse_git.base.constants import HUB_AGENT, OWNER_DEADLINE_SECONDS
from synapse_git.repo.checkout import canonical
from synapse_hub import hub_config
from synapse_hub.core.claim import Claim, peer_of
from synapse_hub.core.commands import RecordEvent, ReleaseClaim
from synapse_hub.core.events import NamespaceFreed, OwnershipSettled
from synapse_hub.core.refusals import Refusal, Rejected
from synapse_hub.hub_config import HubFile, Namespace, Peer, Place
from synapse_hub.service.namespace_change import convert
from synapse_hub.service.services import Services
from synapse_hub.team import joining
from synapse_hub.team.joining import (
    Admission,
    TeamAdmitBody,
    TeamInitBody,
    TeamJoinBody,
    TeamRemoveBody,
)
from synapse_hub.team.peer_client import Unreachable

# Opens the listener for peers, and returns where it listens. Raises: Rejected.
OpenForPeers = Callable[[], Awaitable[Place]]


async def init(services: Services, body: TeamInitBody, open_for_peers: OpenForPeers) -> dict[str, Any]:
    """Own a namespace: `{url, token, id, namespace, converted}`. The token lets one hub in."""
    async with services.team.lock:
        before, governed = services.team.settings, body.namespace in services.hub.state.team.governed
        await services.change_team(_owning(_named(services, body.name), body))
        try:
            place = await open_for_peers()
            converted = await _converted(services, body, body.namespace)
        except Rejected:
            await services.change_team(before)
            if not governed:
                await _free(services, body.namespace)
            raise
    certificate = (await asyncio.to_thread(services.team.load_identity)).certificate
    return {
        "url": await asyncio.to_thread(hub_config.url_of, place),
        "token": services.tokens.issue(body.namespace, certificate, services.hub.now()),
        "id": services.team.id,
        "namespace": body.namespace,
        "converted": converted,
    }


def _owning(file: HubFile, body: TeamInitBody) -> HubFile:
    """``file`` with this hub as the owner of the namespace. Raises: Rejected."""
    known = file.namespaces.get(body.namespace)
    if known is not None and known.owner != file.id:
        raise Rejected("INVALID_REQUEST", f"{body.namespace} is owned by {known.owner}", "Ask its owner for a token")
    for name, entry in file.namespaces.items():
        if name != body.namespace and (taken := {*map(canonical, entry.remotes)} & {*map(canonical, body.remotes)}):
            raise Rejected(
                "INVALID_REQUEST",
                f"the repository {min(taken)} belongs to {name} already, and a repository belongs to one namespace",
                f"Another hub joins with: synapse-git team init {texts.shell_operand(name)}. "
                "Or name other remotes: --remote URL",
            )
    before = known or Namespace(file.id)
    entry = msgspec.structs.replace(
        before,
        remotes=tuple(dict.fromkeys((*before.remotes, *body.remotes))),
        exclusion=body.exclusion or before.exclusion,
        edits=body.edits or before.edits,
    )
    listen = _listening(file, body.listen) or Place(hub_config.ANYWHERE[0], 0)
    return msgspec.structs.replace(file, listen=listen, namespaces={**file.namespaces, body.namespace: entry})


async def join(services: Services, body: TeamJoinBody, open_for_peers: OpenForPeers) -> dict[str, Any]:
    """Be let into a namespace by the hub at ``url``: `{owner, namespace, id, converted}`."""
    identity = await asyncio.to_thread(services.team.load_identity)
    try:
        fingerprint, secret = joining.read_token(body.token.strip())
    except ValueError as error:
        raise Rejected("INVALID_REQUEST", f"that is no token: {error}", "Give it as team init printed it") from None
    if joining.is_of(fingerprint, identity.certificate):
        raise Rejected(
            "INVALID_REQUEST",
            f"the token was made by this hub, {services.team.id}, and lets another one in",
            f"Type it on the other machine: synapse-git team join {texts.shell(body.url)}",
        )
    async with services.team.lock:
        before = _named(services, body.name)
        if body.listen:
            # The others are told where this hub listens, so it does from here on.
            await services.change_team(msgspec.structs.replace(before, listen=_listening(before, body.listen)))
            await open_for_peers()
            before = services.team.settings
    listens = before.listen is not None and before.listen.port
    application = TeamAdmitBody(
        secret=base64.b64encode(secret).decode(),
        id=before.id,
        key=identity.public,
        url=await asyncio.to_thread(hub_config.url_of, before.listen) if before.listen and listens else "",
        certificate=base64.b64encode(identity.certificate).decode() if listens else "",
    )
    try:
        certificate = await joining.certificate_at(body.url, fingerprint)
        admission = await joining.apply_at(body.url, certificate, application)
    except joining.CannotJoin as error:
        raise Rejected(error.reason, str(error)) from None
    async with services.team.lock:
        file = _named(services, body.name)
        known = file.namespaces.get(admission.namespace)
        if known is not None and known.owner != admission.id and not await _is_succeeded(services, known, admission):
            raise Rejected(
                "CONTESTED",
                f"{admission.namespace} is owned by {known.owner} as far as this hub knows, not by {admission.id}",
                f"Join the team of {known.owner}, or leave it first: "
                f"synapse-git team leave {texts.shell_operand(admission.namespace)}",
            )
        file = joining.with_owner(file, body.url, certificate, admission)
        if known is not None and known.owner != admission.id:
            file = joining.without_unused_peers(file)
            services.leases.of(known.owner).forget(admission.namespace)
        await services.change_team(file)
    try:
        converted = await _converted(services, body, admission.namespace)
    except Rejected as error:
        if known is not None:
            raise
        await leave(services, admission.namespace)
        fix = "This hub has not joined. Release that claim or leave out --convert, and join with a new token"
        raise Rejected(error.refusal.reason, error.refusal.detail, fix) from None
    return {"owner": admission.id, "namespace": admission.namespace, "id": services.team.id, "converted": converted}


async def _is_succeeded(services: Services, known: Namespace, admission: Admission) -> bool:
    """Has the hub that admitted this one taken over from the known owner, which does not grant any more?"""
    if admission.term <= known.term or known.owner == services.team.id:
        return False
    target = f"/v2/team/successor?{urlencode({'namespace': admission.namespace})}"
    try:
        reply = await services.team.client(known.owner).ask("GET", target, {}, deadline_s=OWNER_DEADLINE_SECONDS)
    except Unreachable:
        return True
    return not reply.reason


async def admit(services: Services, body: TeamAdmitBody) -> dict[str, Any]:
    """A hub that has no key here yet proves itself by the secret of a token."""
    async with services.team.lock:
        try:
            secret = base64.b64decode(body.secret, validate=True)
        except ValueError:
            secret = b""
        namespace = services.tokens.namespace(secret, services.hub.now())
        entry = services.team.settings.namespaces.get(namespace)
        if entry is None or entry.owner != services.team.id:
            raise Rejected(
                "NOT_AUTHORISED",
                "the token is used up, too old, not of this hub, or from before it was restarted",
                "Get a new one, on the owner: synapse-git team init NAMESPACE",
            )
        identity = await asyncio.to_thread(services.team.load_identity)
        from synapse_hub.team.identity import public_key  # loaded by now

        try:
            public_key(body.key)
            applicant = Peer(key=body.key, url=body.url, certificate=body.certificate)
            file = joining.with_member(services.team.settings, namespace, body.id, applicant)
            hub_config.parse(hub_config.render(file))
        except joining.CannotJoin as error:
            raise Rejected(error.reason, str(error)) from None
        except ValueError as error:
            raise Rejected("INVALID_REQUEST", str(error)) from None
        if not body.look:
            services.tokens.use(secret)
            await services.change_team(file)
    me = services.team
    admission = Admission(
        me.id, identity.public, namespace, entry.remotes, entry.exclusion, me.urls, entry.term, entry.edits
    )
    return msgspec.structs.asdict(admission) | {"wall": time.time()}


async def _converted(services: Services, body: TeamInitBody | TeamJoinBody, namespace: str) -> list[str]:
    """The tasks that ``convert`` has moved into the namespace. Raises: Rejected."""
    moved = await convert(services, body.repositories, namespace) if body.convert else []
    if isinstance(moved, Refusal):
        raise Rejected.of(moved)
    return moved


def _named(services: Services, name: str) -> HubFile:
    """hub.toml as it is, with a name for this hub in it. Raises: Rejected."""
    if services.team.problem:
        raise Rejected("INVALID_REQUEST", services.team.problem)
    if name and not hub_config.names_a_hub(name):
        raise Rejected(
            "INVALID_REQUEST", f"{name!r} cannot be the name of a hub", f"Use {hub_config.ID_FORM}: --name NAME"
        )
    file = services.team.settings
    if name and name != file.id and (file.peers or file.namespaces):
        raise Rejected("INVALID_REQUEST", f"this hub is called {file.id} already", "Leave out --name")
    return msgspec.structs.replace(file, id=name or file.id or joining.default_name(services.hub.hub_id))


def _listening(file: HubFile, text: str) -> Place | None:
    """Where to listen: as ``text`` says, unless the file says something already. Raises: Rejected."""
    try:
        wanted = hub_config.place(text) if text else None
    except ValueError as error:
        raise Rejected("INVALID_REQUEST", f"listen: {error}") from None
    known = file.listen
    if known is None or wanted is None:
        return known or wanted
    if wanted.host != known.host or wanted.port not in (0, known.port):
        raise Rejected(
            "INVALID_REQUEST",
            f"this hub listens at {known} already",
            "Leave out --listen, or change hub.toml and restart the hub",
        )
    return known


async def leave(services: Services, namespace: str) -> dict[str, Any]:
    me, state = services.team.id, services.hub.state
    entry, known = services.team.settings.namespaces.get(namespace), state.team.governed.get(namespace)
    if entry is None and known is None:
        raise Rejected("INVALID_REQUEST", f"this hub has no part in {namespace}", "See: synapse-git team status")
    owners = [entry.owner] if entry and entry.owner != me else known.contested_by if known else ()
    # Told first: afterwards nobody here knows them any more.
    farewell = msgspec.json.encode(TeamRemoveBody(namespace=namespace, hub=me))
    told = [not (await services.forwarder.ask(owner, "/v2/team/remove", farewell)).reason for owner in owners]
    ended = [claim.task_id for _, claim in services.leases.own(services.hub.now()) if claim.namespace == namespace]
    async with services.team.lock:
        await services.change_team(joining.without(services.team.settings, namespace))
        await _free(services, namespace)
    held = [claim for claim in services.hub.state.claims.values() if claim.namespace == namespace]
    ended += await _take_away(services, held, f"{me} left the team of {namespace}")
    return {"namespace": namespace, "owner": ", ".join(owners), "told": all(told), "ended": sorted(ended), "id": me}


async def remove(services: Services, namespace: str, hub: str, *, leaves: bool) -> dict[str, Any]:
    async with services.team.lock:
        former = namespace in services.team.moved_for(hub)
        if not (former or services.team.is_member(hub, namespace)):
            raise Rejected(
                "INVALID_REQUEST",
                f"{hub} is no member of {namespace} as far as this hub owns it",
                "See who is: synapse-git team status",
            )
        await services.change_team(joining.without(services.team.settings, namespace, hub))
    claims = () if former else services.hub.state.claims.values()
    held = [claim for claim in claims if claim.namespace == namespace and peer_of(claim.principal) == hub]
    released = await _take_away(
        services, held, f"{hub} left the team" if leaves else f"{hub} was removed from the team"
    )
    if leaves:
        # It owns nothing there, and cannot say so in any other way once it is no peer.
        await services.transact(RecordEvent(OwnershipSettled(at=0.0, namespace=namespace, by=hub)))
    return {"released": released}


async def _take_away(services: Services, held: Sequence[Claim], reason: str) -> list[str]:
    """End claims, and tell their holders why. Returned are the tasks that have ended."""
    ended = []
    for claim in held:
        task: dict[str, Any] = {"agent": HUB_AGENT, "namespace": claim.namespace, "task_id": claim.task_id}
        answered = await services.transact(ReleaseClaim(**task, force=True, reason_text=reason))
        if not isinstance(answered.outcome, Refusal):
            ended.append(claim.task_id)
    return ended


async def _free(services: Services, namespace: str) -> None:
    """Nobody owns the namespace any more, as far as this hub is concerned."""
    await services.transact(RecordEvent(NamespaceFreed(at=0.0, namespace=namespace)))
    await asyncio.to_thread(services.team.tell_clients)
