"""Validate and normalise the fields of a request's body, once, before the hub acts on it. See `checked`."""

import math
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Any

import msgspec
from msgspec.structs import replace

from synapse_git.base import constants, repo_paths, secret_text
from synapse_hub.core.commands import Body, OfferResource, TakeClaim, TakeOver
from synapse_hub.core.refusals import Rejected


def finite[T](value: object, default: T) -> float | T:
    """Convert ``value`` to a finite number. Text, booleans, null, NaN and infinities give ``default``."""
    if isinstance(value, bool) or not isinstance(value, int | float):
        return default
    try:
        number = float(value)
    except OverflowError:
        return default
    return number if math.isfinite(number) else default


def clamp_ttl(requested: object, default: float = constants.DEFAULT_TTL_SECONDS) -> float:
    """Clamp a lease's length to its limits. Anything but a finite number gives the default. Spec: INV-LL-3."""
    return min(max(finite(requested, default), constants.MINIMUM_TTL_SECONDS), constants.MAXIMUM_TTL_SECONDS)


def agent_name(name: str, field: str = "agent") -> str:
    """Validate the name of an agent, and return it. Raises: Rejected."""
    if name.strip().casefold() == constants.HUB_AGENT:
        raise Rejected(
            "NAME_OWNED", f"{constants.HUB_AGENT} is the name the hub itself speaks under", "Use another name"
        )
    return _printable_name(name, field)


def _printable_name(text: str, field: str) -> str:
    if not text.strip() or not text.isprintable() or len(text.encode()) > constants.MAX_NAME_BYTES:
        reason = "INVALID_TASK" if field == "task_id" else "INVALID_REQUEST"
        raise Rejected(reason, f"{field} must be 1 to {constants.MAX_NAME_BYTES} bytes of printable text, not blank")
    return text


def label(text: str, field: str) -> str:
    """Validate a short printable text that may be empty, and return it. Raises: Rejected."""
    return text and _printable_name(text, field)


def remark(text: str, field: str) -> str:
    """Check the length of a free text, and return it as valid UTF-8. Raises: Rejected."""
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
            "Put the text in a file, and send the file's name",
        )
    return body


def _storable(data: Any, field: str) -> Any:
    """Check that ``data`` survives a round trip through JSON, and return it. Raises: Rejected."""
    with suppress(ValueError, OverflowError):
        if msgspec.json.decode(msgspec.json.encode(data)) == data:
            return data
    raise Rejected("INVALID_REQUEST", f"{field} holds a number that is not finite or too large", "Send it as text")


def _message_number(seq: int, field: str) -> int:
    if seq < 0:
        raise Rejected("INVALID_REQUEST", f"{field} is the number of a message", "Give back the seq of the last one")
    return seq


# The check for each field name. A name has the same check in every command, except as listed in `_EXCEPTIONS`.
_CHECKS: dict[str, Callable[[Any, str], Any]] = {
    "agent": agent_name,
    "to": agent_name,
    "task_id": _printable_name,
    "name": _printable_name,
    "namespace": label,
    "worktree": label,
    "status": label,
    "client_msg_id": label,
    "layers": lambda layers, field: tuple(label(layer, field) for layer in layers),
    # Other agents, and a team's other machines, read a claim's note.
    "note": lambda note, field: secret_text.masked(remark(note, field)),
    **dict.fromkeys(("reason", "copies"), remark),
    "repository": remark,
    "branch": remark,
    **dict.fromkeys(("text", "reason_text"), lambda text, field: remark(_not_blank(text, field), field)),
    "body": _message,
    "data": _storable,
    "seq": _message_number,
    "paths": lambda paths, _: tuple(map(repo_paths.normalise, paths)),
    "ttl_s": lambda ttl_s, _: clamp_ttl(ttl_s),
    "wait_s": lambda wait_s, _: min(max(finite(wait_s, 0.0), 0.0), constants.MAX_WAIT_SECONDS),
    "client_timestamp": lambda at, _: finite(at, None),
    "spooled_at": lambda at, _: finite(at, None),
}
_EXCEPTIONS: dict[type[Body], dict[str, Callable[[Any, str], Any]]] = {
    # `declare` also sorts a claim's paths, removes duplicates and limits their number.
    TakeClaim: {"paths": lambda paths, _: repo_paths.declare(paths)},
    TakeOver: {"paths": lambda paths, _: repo_paths.declare(paths)},
    OfferResource: {"ttl_s": lambda ttl_s, _: clamp_ttl(ttl_s, constants.DEFAULT_RESOURCE_TTL_SECONDS)},
}


def checked[B: Body](body: B, **known: Any) -> B:
    """Return a copy of ``body`` with its fields validated and normalised. Raises: Rejected, InvalidScope.

    ``known`` has field values that the caller has already checked. They replace those of ``body``.
    """
    for name, default, check in _checks(type(body)):
        if name not in known and (value := getattr(body, name)) != default:
            known[name] = check(value, name)
    return replace(body, **known)


@cache
def _checks(kind: type[Body]) -> list[tuple[str, Any, Callable[[Any, str], Any]]]:
    """List the name, default and check of each field of ``kind`` that has a check. Defaults need no check."""
    checks = _CHECKS | _EXCEPTIONS.get(kind, {})
    return [
        (field.name, field.default, checks[field.name])
        for field in msgspec.structs.fields(kind)
        if field.name in checks
    ]
