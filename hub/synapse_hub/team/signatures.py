"""Signed requests between hubs: Ed25519 in one form of RFC 9421, with the body's digest by RFC 9530.

A signature covers the method, the target, the body and every header that means something to a hub. It names who signed,
for whom and when, and a nonce that counts once. Keys, clock and remembered nonces are arguments. Spec: INV-CK-2

Only this one form is accepted, because the general library spends most of its time parsing. A test has that library
verify our signatures.
"""

from __future__ import annotations

import base64
import hashlib
import re
from collections.abc import Mapping
from typing import TYPE_CHECKING

import msgspec

from synapse_git.base.constants import (
    DEFAULT_MESSAGE_AUTH_FUTURE_SKEW_SECONDS,
    DEFAULT_MESSAGE_AUTH_WINDOW_SECONDS,
    MAX_REMEMBERED_NONCES,
    RESTART_HUB,
)
from synapse_git.base.texts import span
from synapse_hub.core.refusals import Refusal

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

_COVERED_HEADERS = ("content-type", "idempotency-key")
_DIGEST = "content-digest"
# The nonce begins with the milliseconds of the instant, which RFC 9421 tells in seconds only.
_PARAMETERS = re.compile(
    r';created=([1-9]\d{0,11});keyid="([\w.-]+)";alg="ed25519";nonce="((\d{3})-[\w-]{1,60})"', re.ASCII
)
_WINDOW_S = DEFAULT_MESSAGE_AUTH_WINDOW_SECONDS
_JOIN_AGAIN = (
    "Only members of the team are served. A hub that was removed, or lost its key, joins again with a token from the "
    "owner: synapse-git team join URL"
)
_TRY_AGAIN = (
    "Try again. If that does not help, set the clocks of both machines right (timedatectl), and restart the hub that "
    f"refuses: {RESTART_HUB}, there"
)


class SignedRequest(msgspec.Struct):
    """A request to sign or to check. ``headers``: lower-case names; ``target``: path and query."""

    method: str
    target: str
    headers: dict[str, str]
    body: bytes

    def covered(self) -> tuple[str, ...]:
        """List the components that the signature must cover."""
        named = sorted(name for name in self.headers if name in _COVERED_HEADERS or name.startswith("synapse-"))
        return ("@method", "@request-target", *named, _DIGEST)


class Signer(msgspec.Struct, frozen=True):
    """Signs this hub's requests. ``hub``: the id under which the others know ``key``."""

    hub: str
    key: Ed25519PrivateKey

    def sign(self, request: SignedRequest, recipient: str, *, now: float, nonce: str) -> None:
        """Add the headers that prove who sent ``request``. ``now``: Unix seconds.

        Raises:
            ValueError: a header holds what cannot be signed.
        """
        said = f';created={int(now)};keyid="{self.hub}";alg="ed25519";nonce="{int(now % 1 * 1000):03}-{nonce}"'
        parameters = _parameters(request, said, recipient)
        request.headers[_DIGEST] = _digest(request.body)
        signature = self.key.sign(_signed_text(request, parameters))
        request.headers["signature-input"] = "hub=" + parameters
        request.headers["signature"] = f"hub=:{base64.b64encode(signature).decode()}:"


class SeenNonces:
    """Nonces by the second they were made in, each kept for as long as a copy of its request could be accepted."""

    def __init__(self) -> None:
        self._seen: dict[int, set[tuple[str, str]]] = {}
        self._latest = 0.0

    def __len__(self) -> int:
        return sum(map(len, self._seen.values()))

    def known(self, hub: str, nonce: str, created: int) -> bool:
        return (hub, nonce) in self._seen.get(created, ())

    def forgotten(self, created: int) -> bool:
        """Have the nonces of that second been dropped? A clock that was set back must not allow a replay."""
        return created < self._latest - _WINDOW_S

    def remember(self, hub: str, nonce: str, created: int, now: float) -> bool:
        """Note a nonce that is not `known`. False where there is no room: then its request must be refused."""
        for second in [second for second in self._seen if second < now - _WINDOW_S]:
            del self._seen[second]
        if len(self) >= MAX_REMEMBERED_NONCES:
            return False
        self._latest = max(self._latest, now)
        self._seen.setdefault(created, set()).add((hub, nonce))
        return True


def verify(
    request: SignedRequest,
    *,
    recipient: str,
    keys: Mapping[str, Ed25519PublicKey],
    now: float,
    started: float,
    seen: SeenNonces,
) -> str | Refusal:
    """Check a request's signature and time, and return the id of the hub that signed it. Its nonce is used up by that.

    ``now`` and ``started``, the instant since which nonces are remembered, are Unix seconds of this hub's wall clock.

    Refuses with NOT_AUTHORISED: unsigned, altered, from a stranger, for another hub, or a copy. EXPIRED: too old, too
    far ahead, or from before this hub's start. QUOTA_EXCEEDED: too many to remember.
    """
    # Written by `Signer`, so it can be compared as text; anything else is no signature of a hub.
    start, end = f"hub={_parameters(request, '|', recipient)}".split("|")
    given = request.headers.get("signature-input", "")
    found = _PARAMETERS.fullmatch(given, len(start), len(given) - len(end))
    if found is None or not given.startswith(start) or not given.endswith(end):
        return _not_proved("it carries no signature of a hub over all of it")
    created, hub, nonce, milliseconds = int(found[1]), found[2], found[3], int(found[4])
    if hub not in keys:
        return _not_proved(f"no member is called {hub}")
    if not _matches(request, given.removeprefix("hub="), keys[hub]):
        return _not_proved(f"it was altered on its way, or {hub} has joined with another key")
    if refusal := _wrong_time(created, created + milliseconds / 1000, hub, recipient, now, started):
        return refusal
    if seen.forgotten(created):
        return Refusal("EXPIRED", f"{hub} signed the request before others that {recipient} took since", _TRY_AGAIN)
    if seen.known(hub, nonce, created):
        return _not_proved("it is a copy of one that was here before")
    if not seen.remember(hub, nonce, created, now):
        return Refusal("QUOTA_EXCEEDED", "too many requests within a few seconds", "Try again later")
    return hub


def _matches(request: SignedRequest, parameters: str, key: Ed25519PublicKey) -> bool:
    from cryptography.exceptions import InvalidSignature

    if request.headers.get(_DIGEST) != _digest(request.body):
        return False
    text = request.headers.get("signature", "")
    try:
        signature = base64.b64decode(text.removeprefix("hub=:").removesuffix(":"), validate=True)
        key.verify(signature, _signed_text(request, parameters))
    except (ValueError, InvalidSignature):
        return False
    return text == f"hub=:{base64.b64encode(signature).decode()}:"


def _wrong_time(created: int, signed_at: float, hub: str, me: str, now: float, started: float) -> Refusal | None:
    if created < now - _WINDOW_S:
        late = f"the request of {hub} was signed {_length(now - created)} ago by the clock of {me}"
        return Refusal("EXPIRED", f"{late}: it was long on its way, or the clock of {hub} is behind", _TRY_AGAIN)
    if created > now + DEFAULT_MESSAGE_AUTH_FUTURE_SKEW_SECONDS:
        ahead = f"the clock of {hub} is {_length(created - now)} ahead of that of {me}, and every request is dated"
        return Refusal("EXPIRED", ahead, "Set the clocks of both machines right: timedatectl")
    if signed_at < started:
        return Refusal("EXPIRED", f"{hub} signed the request before {me} started", _TRY_AGAIN)
    return None


def _parameters(request: SignedRequest, said: str, recipient: str) -> str:
    names = " ".join(f'"{name}"' for name in request.covered())
    return f'({names}){said};tag="synapse for {recipient}"'


def _signed_text(request: SignedRequest, parameters: str) -> bytes:
    """Build the signature base of RFC 9421. Raises: ValueError, if a header cannot be signed."""
    derived = {"@method": request.method, "@request-target": request.target}
    lines = [(name, derived.get(name) or request.headers[name]) for name in request.covered()]
    if not all(value.isascii() and value.isprintable() and value == value.strip() for _, value in lines):
        raise ValueError("a header holds what cannot be signed")
    lines.append(("@signature-params", parameters))
    return "\n".join(f'"{name}": {value}' for name, value in lines).encode("ascii")


def _digest(body: bytes) -> str:
    return f"sha-256=:{base64.b64encode(hashlib.sha256(body).digest()).decode()}:"


def _length(seconds: float) -> str:
    # Below a minute the tenths say whether the limit was near.
    return f"{seconds:.1f} s" if seconds < 60 else span(seconds)


def _not_proved(why: str) -> Refusal:
    return Refusal("NOT_AUTHORISED", f"the request does not prove who sent it: {why}", _JOIN_AGAIN)
