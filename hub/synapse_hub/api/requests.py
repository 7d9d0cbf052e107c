"""What a request says, checked once, who is asking, and whether this hub is the one to decide.

At the owner of a namespace an agent's name belongs to the hub that it came through, and a principal is that hub's word.
"""

from __future__ import annotations

import hashlib
import json
import math
import re
from collections.abc import Callable
from functools import cache
from itertools import accumulate
from typing import TYPE_CHECKING, Any, TypeVar
from urllib.parse import unquote

import msgspec
from msgspec.structs import replace
from starlette.requests import ClientDisconnect, HTTPConnection, Request

from synapse_git import constants, repo_paths
from synapse_hub.core.claim import TaskKey
from synapse_hub.core.commands import Body, Command, Keyed, OfferResource, RecordEvent, TakeClaim, TaskCommand
from synapse_hub.core.name_ownership import impostor
from synapse_hub.core.refusals import Refusal
from synapse_hub.core.state import State

if TYPE_CHECKING:
    from synapse_hub.api.services import Services

T = TypeVar("T")
B = TypeVar("B", bound=Body)
C = TypeVar("C", bound=Command)
Once = TaskCommand | RecordEvent

# What an ASGI scope says of a request: which user of this machine asks, or which other hub; for which agent; its body.
PEER = "synapse.peer_uid"
HUB = "synapse.peer_hub"
ASKER = "synapse.agent_name"
RAW = "synapse.raw_body"
_HEADERS = "synapse.header_lines"
_LONGEST_KEY = 255


class Rejected(Exception):
    """A request that is refused before the hub decides on it."""

    def __init__(self, reason: str, detail: str, fix: str = "") -> None:
        super().__init__(detail)
        self.refusal = Refusal(reason, detail, fix)

    @classmethod
    def of(cls, refusal: Refusal) -> Rejected:
        return cls(refusal.reason, refusal.detail, refusal.fix)


# ---- bodies ----


async def read_command(services: Services, request: Request, kind: type[C]) -> C:
    """The body as a command, with who is asking. Raises: Rejected, InvalidScope."""
    command = await _decoded(request, kind)
    fields: dict[str, Any] = {}
    if agent := getattr(command, "agent", ""):
        fields["agent"] = named(services, request, agent)
    if to := getattr(command, "to", None):
        fields["to"] = recipient(services, request, to)
    if "session" in kind.__struct_fields__:
        fields["session"] = session_digest(request)
    if "principal" in kind.__struct_fields__:
        fields["principal"] = principal(request)
    return checked(command, **fields)


async def read(request: Request, kind: type[B]) -> B:
    """The body as ``kind``, checked. Raises: Rejected, InvalidScope."""
    return checked(await _decoded(request, kind))


async def _decoded(request: Request, kind: type[B]) -> B:
    if (header(request, b"content-type") or "").partition(";")[0].strip().lower() != "application/json":
        raise Rejected("INVALID_REQUEST", "the body must be application/json", "Send Content-Type: application/json")
    raw = request.scope[RAW] = await read_capped(request)
    body = parse(raw, kind)
    request.scope[ASKER] = getattr(body, "agent", "")
    return body


async def read_capped(request: Request) -> bytes:
    """The whole body, at most `MAX_BODY_BYTES`. Raises: Rejected."""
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


def parse(raw: bytes, kind: type[T]) -> T:
    """JSON as ``kind``, without unknown fields. Raises: Rejected, InvalidScope."""
    if raw.count(b"[") + raw.count(b"{") > constants.MAX_JSON_DEPTH and _too_deep(raw):
        raise Rejected("INVALID_REQUEST", f"the body is nested deeper than {constants.MAX_JSON_DEPTH}")
    try:
        return msgspec.json.decode(raw, type=kind)
    except (msgspec.DecodeError, UnicodeDecodeError):
        return _parse_leniently(raw, kind)


def _parse_leniently(raw: bytes, kind: type[T]) -> T:
    """With numbers that are not finite (Spec: INV-LL-3), and with paths that are not UTF-8."""
    try:
        document = json.loads(raw)
        # It lets lone surrogates through, which no later writer of this document could put down.
        json.dumps(document, ensure_ascii=False).encode()
        if isinstance(document, dict):
            if isinstance(paths := document.get("paths"), list):
                document["paths"] = [repo_paths.from_wire(path) if isinstance(path, dict) else path for path in paths]
            if isinstance(root := document.get("root"), dict):
                document["root"] = repo_paths.from_wire(root)
        return msgspec.convert(document, kind)
    except (ValueError, msgspec.ValidationError, RecursionError) as error:
        fix = "See docs/reference/routes.md for the fields of this route"
        raise Rejected("INVALID_REQUEST", str(error), fix) from None


_BRACKETS = re.compile(rb'"(?:[^"\\]|\\.)*"?|[\[\]{}]', re.DOTALL)
_STEPS = {b"[": 1, b"{": 1, b"]": -1, b"}": -1}


def _too_deep(raw: bytes) -> bool:
    return constants.MAX_JSON_DEPTH + 1 in accumulate(_STEPS.get(found[0], 0) for found in _BRACKETS.finditer(raw))


# ---- fields ----


def finite(value: object, default: T) -> float | T:
    """``value`` as a finite number, else ``default``: text, booleans, null, NaN and infinities are no numbers."""
    if isinstance(value, bool) or not isinstance(value, int | float):
        return default
    try:
        number = float(value)
    except OverflowError:
        return default
    return number if math.isfinite(number) else default


def clamp_ttl(requested: object, default: float = constants.DEFAULT_TTL_SECONDS) -> float:
    """A requested length inside the window; what is no finite number means the default. Spec: INV-LL-3."""
    return min(max(finite(requested, default), constants.MINIMUM_TTL_SECONDS), constants.MAXIMUM_TTL_SECONDS)


def agent_name(name: str, field: str = "agent") -> str:
    """``name`` if an agent may be called so. Raises: Rejected."""
    if name.strip().casefold() == constants.HUB_AGENT:
        raise Rejected(
            "NAME_OWNED", f"{constants.HUB_AGENT} is the name the hub itself speaks under", "Use another name"
        )
    return _word(name, field)


def _word(text: str, field: str) -> str:
    if not text.strip() or not text.isprintable() or len(text.encode()) > constants.MAX_NAME_BYTES:
        reason = "INVALID_TASK" if field == "task_id" else "INVALID_REQUEST"
        raise Rejected(reason, f"{field} must be 1 to {constants.MAX_NAME_BYTES} bytes of printable text, not blank")
    return text


def label(text: str, field: str) -> str:
    """A word that may be empty. Raises: Rejected."""
    return text and _word(text, field)


def remark(text: str, field: str) -> str:
    """Free text of a person or agent. Raises: Rejected."""
    if len(text.encode("utf-8", "replace")) > constants.MAX_NOTE_BYTES:
        raise Rejected("INVALID_REQUEST", f"{field} is over {constants.MAX_NOTE_BYTES} bytes", "Shorten it")
    return text.encode("utf-8", "replace").decode()


def _not_blank(text: str, field: str) -> str:
    if not text.strip():
        raise Rejected("INVALID_REQUEST", f"{field} is blank", "Say something")
    return text


def _message(body: str, field: str) -> str:
    if (size := len(_not_blank(body, field).encode())) > constants.MAX_MESSAGE_BYTES:
        raise Rejected(
            "TOO_LARGE",
            f"a message is at most {constants.MAX_MESSAGE_BYTES} bytes, this has {size}",
            "Send the name of a file",
        )
    return body


def _storable(data: Any, field: str) -> Any:
    """``data`` if the journal gives it back as it came: no NaN, no infinity. Raises: Rejected."""
    try:
        if msgspec.json.decode(msgspec.json.encode(data)) == data:
            return data
    except (ValueError, OverflowError):
        pass
    raise Rejected("INVALID_REQUEST", f"{field} holds a number that is not finite or too large", "Send it as text")


def _number(seq: int, field: str) -> int:
    if seq < 0:
        raise Rejected("INVALID_REQUEST", f"{field} is the number of a message", "Give back the seq of the last one")
    return seq


# A field means the same in every command, with few exceptions.
_CHECKS: dict[str, Callable[[Any, str], Any]] = {
    "agent": agent_name,
    "to": agent_name,
    "task_id": _word,
    "name": _word,
    "namespace": label,
    "worktree": label,
    "status": label,
    "client_msg_id": label,
    "layers": lambda layers, field: tuple(label(layer, field) for layer in layers),
    **dict.fromkeys(("note", "reason", "copies"), remark),
    "repository": remark,
    "branch": remark,
    **dict.fromkeys(("text", "reason_text"), lambda text, field: remark(_not_blank(text, field), field)),
    "body": _message,
    "data": _storable,
    "seq": _number,
    "paths": lambda paths, _: tuple(map(repo_paths.normalise, paths)),
    "ttl_s": lambda ttl_s, _: clamp_ttl(ttl_s),
    "wait_s": lambda wait_s, _: min(max(finite(wait_s, 0.0), 0.0), constants.MAX_WAIT_SECONDS),
    "client_timestamp": lambda at, _: finite(at, None),
    "spooled_at": lambda at, _: finite(at, None),
}
_EXCEPTIONS: dict[type[Body], dict[str, Callable[[Any, str], Any]]] = {
    TakeClaim: {"paths": lambda paths, _: repo_paths.declare(paths)},
    OfferResource: {"ttl_s": lambda ttl_s, _: clamp_ttl(ttl_s, constants.DEFAULT_RESOURCE_TTL_SECONDS)},
}


def checked(body: B, **known: Any) -> B:
    """``body`` with its fields in the form in which they are decided on. Raises: Rejected, InvalidScope.

    ``known``: fields that are in it already.
    """
    for name, default, check in _checks(type(body)):
        if name not in known and (value := getattr(body, name)) != default:
            known[name] = check(value, name)
    return replace(body, **known)


@cache
def _checks(kind: type[Body]) -> list[tuple[str, Any, Callable[[Any, str], Any]]]:
    """The fields of ``kind`` that are checked, with their defaults, which need none."""
    checks = _CHECKS | _EXCEPTIONS.get(kind, {})
    return [(one.name, one.default, checks[one.name]) for one in msgspec.structs.fields(kind) if one.name in checks]


def number(text: str, field: str, least: int = 0, most: int = 10**18 - 1) -> int:
    """``text`` of a query as a whole number within the bounds. Raises: Rejected."""
    if text.isascii() and text.isdigit() and len(text) <= len(str(most)) and least <= int(text) <= most:
        return int(text)
    raise Rejected("INVALID_REQUEST", f"{field} is a number from {least} to {most}")


# ---- headers ----


def header(request: HTTPConnection, name: bytes) -> str | None:
    """The first header of that name, in lower case. `Headers` goes through all of them each time it is asked."""
    found = request.scope.get(_HEADERS)
    if found is None:
        found = request.scope[_HEADERS] = dict(reversed(request.scope["headers"]))
    value = found.get(name)
    return None if value is None else str(value, "latin-1")


def asker(request: Request) -> str:
    """Whom a request is made for, by its own word: the header ``Synapse-Agent``, else its body; '' if it says none."""
    given = header(request, b"synapse-agent")
    return str(request.scope.get(ASKER, "")) if given is None else unquote(given, errors="replace")


def session_digest(request: HTTPConnection) -> str:
    """The digest of the session secret that came along, '' if none did."""
    secret = header(request, b"synapse-session")
    return digest(secret) if secret else ""


def digest(secret: str) -> str:
    """What the hub keeps of a secret: its SHA-256, in hexadecimal."""
    return hashlib.sha256(secret.encode()).hexdigest()


def given_key(request: Request) -> str:
    """The idempotency key that came along, '' if none did. Raises: Rejected.

    Between hubs headers are signed, and hold ASCII only: any other key goes by its digest, here as at every owner.
    """
    key = header(request, b"idempotency-key")
    if key is None:
        return ""
    if not 0 < len(key) <= _LONGEST_KEY:
        raise Rejected("INVALID_REQUEST", f"an Idempotency-Key is 1 to {_LONGEST_KEY} characters")
    return key if key.isascii() and key.isprintable() else f"sha256-{digest(key)}"


def keyed(request: Request, verb: str, command: Once) -> Keyed | Once:
    """``command`` under its key, if it has one, which counts within principal, agent and verb. Spec: INV-CR-1."""
    if not (key := given_key(request)):
        return command
    said = hashlib.sha256(request.scope[RAW]).hexdigest()
    agent = command.agent if isinstance(command, TaskCommand) else ""
    return Keyed(sender=f"{principal(request)}/{agent}", verb=verb, key=key, digest=said, command=command)


async def disconnected(request: Request) -> None:
    while (await request.receive())["type"] != "http.disconnect":
        pass


# ---- who is asking ----


def peer(request: HTTPConnection) -> str:
    """The hub that asks, '' for a client of this machine."""
    return str(request.scope.get(HUB, ""))


def principal(request: HTTPConnection) -> str:
    """What the asker's quota is charged to: the uid that the kernel names, or what its hub says. Spec: INV-ME-5."""
    if hub := peer(request):
        said = request.headers.get("synapse-principal", "")
        if not said or "/" in said or not said.isprintable() or len(said) > constants.MAX_NAME_BYTES:
            raise Rejected("INVALID_REQUEST", "Synapse-Principal says on whose behalf a hub asks")
        return f"{hub}/{said}"
    uid = request.scope.get(PEER)
    if uid is None:
        raise Rejected("NOT_AUTHORISED", "the connection does not say who is asking", "Use the hub's Unix socket")
    return of_user(uid)


def of_user(uid: int) -> str:
    return f"uid:{uid}"


def named(services: Services, request: HTTPConnection, name: str) -> str:
    """An agent that the asker speaks for, as it is called here. At home ``HUB/NAME`` is ``NAME``. Raises: Rejected."""
    hub = peer(request)
    if home := hub or services.team.id:
        name = name.removeprefix(f"{home}/")
    agent_name(name)
    if hub:
        return f"{hub}/{name}"
    if services.team.names.is_taken(name):
        raise Rejected(
            "NAME_OWNED",
            f"{name} is how another hub, or an agent of one, is called here",
            "Act under a name of your own",
        )
    return name


def recipient(services: Services, request: HTTPConnection, name: str) -> str:
    """An agent that the asker means, as it is called here. Raises: Rejected."""
    meant = services.team.names.meant(name, peer(request))
    agent_name(min(name, meant, key=len), "to")  # without the name of its hub it has to be one as well
    return meant


def admit(request: HTTPConnection, state: State, agent: str, now: float) -> None:
    """For what is answered without a decision. Raises: Rejected, where the name ``agent`` is another session's."""
    if refused := impostor(state, agent, session_digest(request), now):
        raise Rejected.of(refused)


# ---- who decides ----


def in_order(services: Services, request: HTTPConnection, task: TaskKey) -> None:
    """Raises: Rejected, where the hub that asks has asked something else for the task since."""
    order, hub = header(request, b"synapse-order"), peer(request)
    if hub and order and (refusal := services.order.check(hub, task, order, services.hub.now())):
        raise Rejected.of(refusal)


def owner(services: Services, hub: str, namespace: str) -> str:
    """The peer that decides in ``namespace``, '' where this hub does; ``hub``: the one that asks, as `peer` tells.

    Raises:
        Rejected: UNGOVERNED or CONTESTED; to another hub NOT_AUTHORISED, unless it is a member where this one owns.

    Spec: INV-MH-1, INV-MH-3, INV-CR-4
    """
    found = services.team.resolve(namespace)
    if found.refusal:
        raise Rejected.of(found.refusal)
    if hub and not services.team.is_member(hub, namespace):
        raise Rejected(
            "NOT_AUTHORISED",
            f"{hub} may not ask here for claims in {namespace or 'no namespace'}",
            "Ask the hub that owns it, or join its team",
        )
    return found.owner if found.kind == "remote" else ""


def filters(services: Services, request: Request, *known: str) -> dict[str, str]:
    """What a listing is narrowed by; an absent filter matches everything. Raises: Rejected."""
    given = dict(request.query_params)
    if unknown := set(given) - set(known):
        raise Rejected("INVALID_REQUEST", f"unknown filter {min(unknown)}", f"Filters are {', '.join(known)}")
    names = {name: given[name] for name in ("agent", "sender", "to") if given.get(name)}
    return given | {field: services.team.names.meant(name, peer(request)) for field, name in names.items()}
