"""Read an HTTP request: its body, its headers, and who sent it."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Coroutine
from typing import Any, TypeVar
from urllib.parse import unquote

from starlette.requests import ClientDisconnect, HTTPConnection, Request

from synapse_git.base import constants
from synapse_hub.core.claim import TaskKey
from synapse_hub.core.commands import Body, Command, Keyed, RecordEvent, TaskCommand
from synapse_hub.core.name_ownership import name_owned_refusal
from synapse_hub.core.refusals import Rejected
from synapse_hub.core.state import State
from synapse_hub.service.callers import digest, named, of_user, recipient
from synapse_hub.service.fields import checked
from synapse_hub.service.json_bodies import parse
from synapse_hub.service.services import Services

T = TypeVar("T")
B = TypeVar("B", bound=Body)
C = TypeVar("C", bound=Command)
Once = TaskCommand | RecordEvent

# What an ASGI scope says of a request: which user of this machine asks, or which other hub; for which agent; its body.
PEER = "synapse.peer_uid"
HUB = "synapse.peer_hub"
ASKER = "synapse.agent_name"
RAW = "synapse.raw_body"
SOCKET = "synapse.client_socket"
_HEADERS = "synapse.header_lines"
_LONGEST_KEY = 255


# ---- bodies ----


async def read_command(services: Services, request: Request, kind: type[C]) -> C:
    """Read the body as a command, and fill in who sent it. Raises: Rejected, InvalidScope."""
    command = await _decoded(request, kind)
    fields: dict[str, Any] = {}
    if agent := getattr(command, "agent", ""):
        fields["agent"] = named(services, peer(request), agent)
    if to := getattr(command, "to", None):
        fields["to"] = recipient(services, peer(request), to)
    if "session" in kind.__struct_fields__:
        fields["session"] = session_digest(request)
    if "principal" in kind.__struct_fields__:
        fields["principal"] = principal(request)
    return checked(command, **fields)


async def read(request: Request, kind: type[B]) -> B:
    """Read and validate the body as ``kind``. Raises: Rejected, InvalidScope."""
    return checked(await _decoded(request, kind))


async def _decoded(request: Request, kind: type[B]) -> B:
    if (header(request, b"content-type") or "").partition(";")[0].strip().lower() != "application/json":
        raise Rejected("INVALID_REQUEST", "the body must be application/json", "Send Content-Type: application/json")
    raw = request.scope[RAW] = await read_capped(request)
    body = parse(raw, kind)
    request.scope[ASKER] = getattr(body, "agent", "")
    return body


async def read_capped(request: Request) -> bytes:
    """Read the whole body, up to `MAX_BODY_BYTES`. Raises: Rejected."""
    body, more = bytearray(), True
    while more:
        message = await request.receive()
        if message["type"] == "http.disconnect":
            raise ClientDisconnect
        body += message.get("body", b"")
        if len(body) > constants.MAX_BODY_BYTES:
            raise Rejected(
                "TOO_LARGE", f"the body is over {constants.MAX_BODY_BYTES} bytes", "Claim directories, or ask in parts"
            )
        more = message.get("more_body", False)
    return bytes(body)


def number(text: str, field: str, least: int = 0, most: int = 10**18 - 1) -> int:
    """Parse ``text`` of a query as a whole number within the bounds. Raises: Rejected."""
    if text.isascii() and text.isdigit() and len(text) <= len(str(most)) and least <= int(text) <= most:
        return int(text)
    raise Rejected("INVALID_REQUEST", f"{field} is a number from {least} to {most}")


# ---- headers ----


def header(request: HTTPConnection, name: bytes) -> str | None:
    """Return the first header with this lower-case name. It caches, since `Headers` scans the list each time."""
    found = request.scope.get(_HEADERS)
    if found is None:
        found = request.scope[_HEADERS] = dict(reversed(request.scope["headers"]))
    value = found.get(name)
    return None if value is None else str(value, "latin-1")


def asker(request: Request) -> str:
    """Return the agent that a request names: in the header ``Synapse-Agent``, else in its body; '' for none."""
    given = header(request, b"synapse-agent")
    return str(request.scope.get(ASKER, "")) if given is None else unquote(given, errors="replace")


def call_id(request: Request) -> str | None:
    """The tool call in which the client runs, by the header ``Synapse-Call``; None if it does not say."""
    given = header(request, b"synapse-call")
    return None if given is None else unquote(given, errors="replace")


def session_digest(request: HTTPConnection) -> str:
    """Hash the request's session secret; '' if it has none."""
    secret = header(request, b"synapse-session")
    return digest(secret) if secret else ""


def given_key(request: Request) -> str:
    """Read the request's idempotency key; '' if it has none. Raises: Rejected.

    Headers between hubs are signed, and must be ASCII. So every hub replaces any other key with its digest.
    """
    key = header(request, b"idempotency-key")
    if key is None:
        return ""
    if not 0 < len(key) <= _LONGEST_KEY:
        raise Rejected("INVALID_REQUEST", f"an Idempotency-Key is 1 to {_LONGEST_KEY} characters")
    return key if key.isascii() and key.isprintable() else f"sha256-{digest(key)}"


def keyed(request: Request, verb: str, command: Once) -> Keyed | Once:
    """Wrap ``command`` in its idempotency key, if any. That counts per principal, agent and verb. Spec: INV-CR-1."""
    if not (key := given_key(request)):
        return command
    said = hashlib.sha256(request.scope[RAW]).hexdigest()
    agent = command.agent if isinstance(command, TaskCommand) else ""
    return Keyed(sender=f"{principal(request)}/{agent}", verb=verb, key=key, digest=said, command=command)


def drop_if_abandoned(request: Request) -> None:
    """Drop a request for which the hub that sent it has stopped waiting. Raises: ClientDisconnect.

    Such a hub resets the connection and goes on without the answer. Its request can still be read, as when this hub
    wakes from sleep, and deciding it would tell holders of a refusal that stopped nobody.
    """
    connection = request.scope.get(SOCKET)
    if connection is None or not peer(request):
        return
    try:
        # The kernel knows of a reset before the event loop does. The loop's own socket caches the address.
        with connection.dup() as probe:
            probe.getpeername()
    except OSError:
        raise ClientDisconnect from None


async def disconnected(request: Request) -> None:
    """Wait until the client closes the connection."""
    while (await request.receive())["type"] != "http.disconnect":
        pass


# ---- who is asking ----


def peer(request: HTTPConnection) -> str:
    """Return the id of the hub that sent the request; '' for a client of this machine."""
    return str(request.scope.get(HUB, ""))


def principal(request: HTTPConnection) -> str:
    """Return whose quota the request counts against: the socket's uid, or whom its hub names. Spec: INV-ME-5."""
    if hub := peer(request):
        said = request.headers.get("synapse-principal", "")
        if not said or "/" in said or not said.isprintable() or len(said) > constants.MAX_NAME_BYTES:
            raise Rejected("INVALID_REQUEST", "Synapse-Principal says on whose behalf a hub asks")
        return f"{hub}/{said}"
    uid = request.scope.get(PEER)
    if uid is None:
        raise Rejected("NOT_AUTHORISED", "the connection does not say who is asking", "Use the hub's Unix socket")
    return of_user(uid)


def check_session(request: HTTPConnection, state: State, agent: str, now: float) -> None:
    """Raise `Rejected` if the name ``agent`` is bound to another session. For requests that bypass the writer."""
    if refused := name_owned_refusal(state, agent, session_digest(request), now):
        raise Rejected.of(refused)


def check_order(services: Services, request: HTTPConnection, task: TaskKey) -> None:
    """Reject a hub's request that its later one for the task has overtaken. Raises: Rejected."""
    order, hub = header(request, b"synapse-order"), peer(request)
    if hub and order and (refusal := services.order.check(hub, task, order, services.hub.now())):
        raise Rejected.of(refusal)


def filters(services: Services, request: Request, *known: str) -> dict[str, str]:
    """Read a listing's filters from the query; an absent one matches everything. Raises: Rejected."""
    given = dict(request.query_params)
    if unknown := set(given) - set(known):
        raise Rejected("INVALID_REQUEST", f"unknown filter {min(unknown)}", f"Filters are {', '.join(known)}")
    names = {name: given[name] for name in ("agent", "sender", "to") if given.get(name)}
    return given | {field: services.team.names.local_name(name, peer(request)) for field, name in names.items()}


def require_local_client(request: Request) -> None:
    """Reject a request of another hub. Raises: Rejected."""
    if peer(request):
        raise Rejected("NOT_AUTHORISED", "this is for the user of this hub")


def require_peer(request: Request) -> str:
    """Return the id of the hub that sent the request. Raises: Rejected, for a client of this machine."""
    if not peer(request):
        raise Rejected("NOT_AUTHORISED", "this route is for other hubs", "See the team here: GET /v2/team")
    return peer(request)


async def while_connected(request: Request, asked: Coroutine[Any, Any, T]) -> T:
    """Await ``asked``, and cancel it if the client disconnects. Raises: ClientDisconnect."""
    gone = asyncio.create_task(disconnected(request))
    task = asyncio.create_task(asked)
    try:
        await asyncio.wait((gone, task), return_when=asyncio.FIRST_COMPLETED)
        if not task.done():
            task.cancel()
            raise ClientDisconnect
        return await task
    finally:
        gone.cancel()
