"""Read an HTTP request to the hub: its body, its headers, and who sent it.

The sender is either a client on this machine, or a "peer": the hub of another machine in the same team. A request's
"principal" is the user whose quota it counts against.
"""

import asyncio
import hashlib
from collections.abc import Callable, Coroutine
from typing import Any
from urllib.parse import unquote

from starlette.requests import ClientDisconnect, HTTPConnection, Request

from synapse_git.base import constants
from synapse_git.base.errors import SynapseError
from synapse_hub.core.claim import TaskKey
from synapse_hub.core.commands import Body, Command, Keyed, RecordEvent, TaskCommand
from synapse_hub.core.name_ownership import name_owned_refusal
from synapse_hub.core.refusals import Rejected
from synapse_hub.core.state import State
from synapse_hub.service.callers import digest, named, of_user, recipient
from synapse_hub.service.fields import checked
from synapse_hub.service.json_bodies import parse
from synapse_hub.service.services import Services
from synapse_hub.threads import in_own_thread

# The commands that `keyed` can wrap with an idempotency key, so that a retry is applied only once.
Once = TaskCommand | RecordEvent

# Keys under which facts about a request are stored in its ASGI scope.
PEER = "synapse.peer_uid"  # the uid of a client on this machine
HUB = "synapse.peer_hub"  # the id of the calling hub, which `peer` returns
ASKER = "synapse.agent_name"  # the agent that the body names
RAW = "synapse.raw_body"
SOCKET = "synapse.client_socket"
_HEADERS = "synapse.header_lines"
_LONGEST_KEY = 255


# ---- bodies ----


async def read_command[C: Command](services: Services, request: Request, kind: type[C]) -> C:
    """Read the body as a command, and fill in who sent it. Raises: Rejected, InvalidScope."""
    command = await _decoded(request, kind)
    fields: dict[str, Any] = {}
    if agent := getattr(command, "agent", ""):
        # This hub knows an agent of another machine as ``HUB/NAME``. Translate the sender's and the recipient's names.
        fields["agent"] = named(services, peer(request), agent)
    if to := getattr(command, "to", None):
        fields["to"] = recipient(services, peer(request), to)
    if "session" in kind.__struct_fields__:
        fields["session"] = session_digest(request)
    if "principal" in kind.__struct_fields__:
        fields["principal"] = principal(request)
    return checked(command, **fields)


async def read[B: Body](request: Request, kind: type[B]) -> B:
    """Read and validate the body as ``kind``. Raises: Rejected, InvalidScope."""
    return checked(await _decoded(request, kind))


async def _decoded[B: Body](request: Request, kind: type[B]) -> B:
    if (header(request, b"content-type") or "").partition(";")[0].strip().lower() != "application/json":
        raise Rejected("INVALID_REQUEST", "the body must be application/json", "Send Content-Type: application/json")
    raw = request.scope[RAW] = await read_capped(request)
    body = parse(raw, kind)
    request.scope[ASKER] = getattr(body, "agent", "")
    return body


_TOO_LARGE_ADVICE = {
    "/v2/claim": "Claim directories instead of their files, or claim the files in several parts",
    "/v2/messages": "Put the text in a file, and send the file's name",
    "/v2/notes": "Put the text in a file, and send the file's name",
    "/v2/checkpoint": "Put the data in a file, and save the file's name",
}


async def read_capped(request: Request) -> bytes:
    """Read the whole body, up to `MAX_BODY_BYTES`. Raises: Rejected."""
    body, more = bytearray(), True
    while more:
        message = await request.receive()
        if message["type"] == "http.disconnect":
            raise ClientDisconnect
        body += message.get("body", b"")
        if len(body) > constants.MAX_BODY_BYTES:
            fix = _TOO_LARGE_ADVICE.get(request.scope["path"], "Split it into smaller requests")
            raise Rejected("TOO_LARGE", f"the body is over {constants.MAX_BODY_BYTES} bytes", fix)
        more = message.get("more_body", False)
    return bytes(body)


def number(text: str, field: str, least: int = 0, most: int = 10**18 - 1) -> int:
    """Parse the query parameter ``field`` from ``text``, as an integer from ``least`` to ``most``. Raises: Rejected."""
    if text.isascii() and text.isdigit() and len(text) <= len(str(most)) and least <= int(text) <= most:
        return int(text)
    raise Rejected("INVALID_REQUEST", f"{field} is a number from {least} to {most}")


# ---- headers ----


def header(request: HTTPConnection, name: bytes) -> str | None:
    """Return the value of the first header with this lower-case name, or None.

    The headers are cached in a dict, since Starlette's `Headers` scans the whole list for each look-up.
    """
    by_name = request.scope.get(_HEADERS)
    if by_name is None:
        # The list is reversed so that the first of several headers with one name wins.
        by_name = request.scope[_HEADERS] = dict(reversed(request.scope["headers"]))
    value = by_name.get(name)
    return None if value is None else str(value, "latin-1")


def asker(request: Request) -> str:
    """Return the agent that the header ``Synapse-Agent`` names, or else the agent that the body names, or else ''."""
    given = header(request, b"synapse-agent")
    return str(request.scope.get(ASKER, "")) if given is None else unquote(given, errors="replace")


def reader_namespace(request: Request) -> str | None:
    """Return the project whose broadcasts the client reads, from the header ``Synapse-Reads``. None if absent."""
    given = header(request, b"synapse-reads")
    return None if given is None else unquote(given, errors="replace")


def call_id(request: Request) -> str | None:
    """Return the id of the tool call in which the client runs, from the header ``Synapse-Call``. None if absent."""
    given = header(request, b"synapse-call")
    return None if given is None else unquote(given, errors="replace")


def session_digest(request: HTTPConnection) -> str:
    """Return the hash of the request's session secret, or '' if it has none."""
    secret = header(request, b"synapse-session")
    return digest(secret) if secret else ""


def given_key(request: Request) -> str:
    """Return the request's idempotency key, or '' if it has none. Raises: Rejected.

    The key may be forwarded to another hub in a signed header, which must be ASCII. So every hub replaces a key that is
    not printable ASCII with its digest.
    """
    key = header(request, b"idempotency-key")
    if key is None:
        return ""
    if not 0 < len(key) <= _LONGEST_KEY:
        raise Rejected("INVALID_REQUEST", f"an Idempotency-Key is 1 to {_LONGEST_KEY} characters")
    return key if key.isascii() and key.isprintable() else f"sha256-{digest(key)}"


def keyed(request: Request, verb: str, command: Once) -> Keyed | Once:
    """Wrap ``command`` with the request's idempotency key, if it has one.

    A key identifies a retry only among requests with the same principal, agent and ``verb``. Spec: INV-CR-1.
    """
    if not (key := given_key(request)):
        return command
    body_digest = hashlib.sha256(request.scope[RAW]).hexdigest()
    agent = command.agent if isinstance(command, TaskCommand) else ""
    return Keyed(sender=f"{principal(request)}/{agent}", verb=verb, key=key, digest=body_digest, command=command)


def drop_if_abandoned(request: Request) -> None:
    """Raise `ClientDisconnect` if the peer that sent the request has stopped waiting for the answer.

    Such a peer resets the connection and continues without the answer. Its request can still be read, for example when
    this hub wakes from sleep. If this hub then refused the request, it would tell the holders of claims that they had
    blocked somebody, although nobody was stopped.
    """
    connection = request.scope.get(SOCKET)
    if connection is None or not peer(request):
        return
    try:
        # The kernel knows of a reset before the event loop does: `getpeername` then fails. Use a duplicate of the
        # socket, because the event loop's own socket object caches the address.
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
    """Return the user whose quota the request counts against. Spec: INV-ME-5.

    For a client on this machine, the uid of the connection decides. A peer names the user in ``Synapse-Principal``.
    """
    if hub := peer(request):
        user = request.headers.get("synapse-principal", "")
        if not user or "/" in user or not user.isprintable() or len(user) > constants.MAX_NAME_BYTES:
            raise Rejected("INVALID_REQUEST", "Synapse-Principal says on whose behalf a hub asks")
        return f"{hub}/{user}"
    uid = request.scope.get(PEER)
    if uid is None:
        raise Rejected("NOT_AUTHORISED", "the connection does not say who is asking", "Use the hub's Unix socket")
    return of_user(uid)


def check_session(request: HTTPConnection, state: State, agent: str, now: float) -> None:
    """Raise `Rejected` if the name ``agent`` is bound to another session than the request's.

    Call this for a request that does not go through the hub's writer thread, which otherwise makes this check.
    """
    if refused := name_owned_refusal(state, agent, session_digest(request), now):
        raise Rejected.of(refused)


def check_order(services: Services, request: HTTPConnection, task: TaskKey) -> None:
    """Raise `Rejected` if this request has arrived after a later one from the same peer for the same task."""
    order, hub = header(request, b"synapse-order"), peer(request)
    if hub and order and (refusal := services.order.check(hub, task, order, services.hub.now())):
        raise Rejected.of(refusal)


def filters(services: Services, request: Request, *known: str) -> dict[str, str]:
    """Return a listing's filters from the query string. A filter that is absent matches everything.

    Agent names are translated to the form in which this hub knows them.

    Raises:
        Rejected: if the query has a parameter that is not in ``known``.
    """
    given = dict(request.query_params)
    if unknown := set(given) - set(known):
        raise Rejected("INVALID_REQUEST", f"unknown filter {min(unknown)}", f"Filters are {', '.join(known)}")
    names = {name: given[name] for name in ("agent", "sender", "to") if given.get(name)}
    return given | {field: services.team.names.local_name(name, peer(request)) for field, name in names.items()}


def require_local_client(request: Request) -> None:
    """Raise `Rejected` if the request comes from another hub."""
    if peer(request):
        raise Rejected("NOT_AUTHORISED", "this is for the user of this hub")


def require_peer(request: Request) -> str:
    """Return the id of the hub that sent the request. Raises: Rejected, for a client of this machine."""
    if not peer(request):
        raise Rejected("NOT_AUTHORISED", "this route is for other hubs", "See the team here: GET /v2/team")
    return peer(request)


async def while_connected[T](request: Request, asked: Coroutine[Any, Any, T]) -> T:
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


async def run_blocking[*Ts, T](reason: str, function: Callable[[*Ts], T], *arguments: *Ts) -> T:
    """Call ``function`` in a thread. If it raises `SynapseError`, reject the request with the code ``reason``."""
    try:
        return await in_own_thread(function, *arguments)
    except SynapseError as error:
        raise Rejected(reason, str(error)) from error
