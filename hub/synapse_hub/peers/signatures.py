"""Sign and verify requests between hubs. Spec: INV-CK-2

The signatures are Ed25519, in one fixed form of RFC 9421. The body's digest follows RFC 9530. A signature covers the
method, the target, the body and every header that a hub acts on. It also states the signer, the recipient, the time,
and a nonce that is accepted only once. The caller supplies the keys, the time and the remembered nonces.

This module does not use the general library for RFC 9421, which spends most of its time parsing. It accepts only the
form that it writes. A test checks that the library can verify our signatures.
"""

import base64
import hashlib
import re
from collections.abc import Mapping

import msgspec
lazy from cryptography.exceptions import InvalidSignature
lazy from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from synapse_git.base.constants import (
    DEFAULT_MESSAGE_AUTH_FUTURE_SKEW_SECONDS,
    DEFAULT_MESSAGE_AUTH_WINDOW_SECONDS,
    MAX_REMEMBERED_NONCES,
    RESTART_HUB,
)
from synapse_git.base.texts import span
from synapse_hub.core.refusals import Refusal

_COVERED_HEADERS = ("content-type", "idempotency-key")
_DIGEST = "content-digest"
# Matches, for example, `;created=1700000000;keyid="ana";alg="ed25519";nonce="250-4f2a"`. RFC 9421 gives the time of
# signing only in whole seconds, so the nonce begins with the milliseconds.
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
    """A request to sign or to verify. The names of ``headers`` are lower-case. ``target`` is the path and query."""

    method: str
    target: str
    headers: dict[str, str]
    body: bytes

    def covered(self) -> tuple[str, ...]:
        """List the components that the signature must cover."""
        named = sorted(name for name in self.headers if name in _COVERED_HEADERS or name.startswith("synapse-"))
        return ("@method", "@request-target", *named, _DIGEST)


class Signer(msgspec.Struct, frozen=True):
    """Signs this hub's requests. ``hub`` is the id under which the other hubs know ``key``."""

    hub: str
    key: Ed25519PrivateKey

    def sign(self, request: SignedRequest, recipient: str, *, now: float, nonce: str) -> None:
        """Add the headers that prove who sent ``request``. ``now``: Unix seconds.

        Raises:
            ValueError: a header holds what cannot be signed.
        """
        signer_parameters = (
            f';created={int(now)};keyid="{self.hub}";alg="ed25519";nonce="{int(now % 1 * 1000):03}-{nonce}"'
        )
        parameters = _parameters(request, signer_parameters, recipient)
        request.headers[_DIGEST] = _digest(request.body)
        signature = self.key.sign(_signed_text(request, parameters))
        request.headers["signature-input"] = "hub=" + parameters
        request.headers["signature"] = f"hub=:{base64.b64encode(signature).decode()}:"


class SeenNonces:
    """The nonces of accepted requests, grouped by the second in which each request was signed.

    A nonce is kept for as long as a replay of its request could be accepted.
    """

    def __init__(self) -> None:
        self._seen: dict[int, set[tuple[str, str]]] = {}
        self._latest = 0.0

    def __len__(self) -> int:
        return sum(map(len, self._seen.values()))

    def known(self, hub: str, nonce: str, created: int) -> bool:
        return (hub, nonce) in self._seen.get(created, ())

    def forgotten(self, created: int) -> bool:
        """Return true if the nonces from the second ``created`` may have been dropped already.

        This uses the latest time ever seen, so that setting the clock back does not allow a replay.
        """
        return created < self._latest - _WINDOW_S

    def remember(self, hub: str, nonce: str, created: int, now: float) -> bool:
        """Store a nonce that is not `known` yet. Return false if there is no room: the request must then be refused."""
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
    """Check a request's signature and time, and use up its nonce.

    Args:
        now: the current time on this hub's wall clock, in Unix seconds.
        started: the time since which this hub has remembered nonces, on the same clock.

    Returns:
        The id of the hub that signed the request, or a refusal with one of these codes:
        NOT_AUTHORISED if it is unsigned, altered, from an unknown hub, meant for another hub, or a replay.
        EXPIRED if it is too old, dated too far ahead, or was signed before this hub started.
        QUOTA_EXCEEDED if there are too many nonces to remember.
    """
    # Every hub writes this header with `Signer`, so its start and end can be compared as text. The "|" stands for the
    # part between them, which varies. A header in any other form does not come from a hub.
    start, end = f"hub={_parameters(request, '|', recipient)}".split("|")
    signature_input = request.headers.get("signature-input", "")
    match = _PARAMETERS.fullmatch(signature_input, len(start), len(signature_input) - len(end))
    if match is None or not signature_input.startswith(start) or not signature_input.endswith(end):
        return _authentication_refusal("it carries no signature of a hub over all of it")
    created, hub, nonce, milliseconds = int(match[1]), match[2], match[3], int(match[4])
    if hub not in keys:
        return _authentication_refusal(f"no member is called {hub}")
    if not _matches(request, signature_input.removeprefix("hub="), keys[hub]):
        return _authentication_refusal(f"it was altered on its way, or {hub} has joined with another key")
    if refusal := _check_time(created, created + milliseconds / 1000, hub, recipient, now, started):
        return refusal
    if seen.forgotten(created):
        return Refusal("EXPIRED", f"{hub} signed the request before others that {recipient} took since", _TRY_AGAIN)
    if seen.known(hub, nonce, created):
        return _authentication_refusal("it is a copy of one that was here before")
    if not seen.remember(hub, nonce, created, now):
        return Refusal("QUOTA_EXCEEDED", "too many requests within a few seconds", "Try again later")
    return hub


def _matches(request: SignedRequest, parameters: str, key: Ed25519PublicKey) -> bool:
    """Return true if the body matches its digest, and the request's signature was made with ``key``."""
    if request.headers.get(_DIGEST) != _digest(request.body):
        return False
    text = request.headers.get("signature", "")
    try:
        signature = base64.b64decode(text.removeprefix("hub=:").removesuffix(":"), validate=True)
        key.verify(signature, _signed_text(request, parameters))
    except ValueError, InvalidSignature:
        return False
    return text == f"hub=:{base64.b64encode(signature).decode()}:"


def _check_time(created: int, signed_at: float, hub: str, me: str, now: float, started: float) -> Refusal | None:
    """Return a refusal if the request is too old, dated too far ahead, or was signed before this hub started."""
    if created < now - _WINDOW_S:
        late = f"the request of {hub} was signed {_format_duration(now - created)} ago by the clock of {me}"
        return Refusal("EXPIRED", f"{late}: it was long on its way, or the clock of {hub} is behind", _TRY_AGAIN)
    if created > now + DEFAULT_MESSAGE_AUTH_FUTURE_SKEW_SECONDS:
        ahead = (
            f"the clock of {hub} is {_format_duration(created - now)} ahead of that of {me}, and every request is dated"
        )
        return Refusal("EXPIRED", ahead, "Set the clocks of both machines right: timedatectl")
    if signed_at < started:
        return Refusal("EXPIRED", f"{hub} signed the request before {me} started", _TRY_AGAIN)
    return None


def _parameters(request: SignedRequest, signer_parameters: str, recipient: str) -> str:
    names = " ".join(f'"{name}"' for name in request.covered())
    return f'({names}){signer_parameters};tag="synapse for {recipient}"'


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


def _format_duration(seconds: float) -> str:
    # Below a minute, show tenths of a second, so that the reader sees whether the limit was only just missed.
    return f"{seconds:.1f} s" if seconds < 60 else span(seconds)


def _authentication_refusal(why: str) -> Refusal:
    return Refusal("NOT_AUTHORISED", f"the request does not prove who sent it: {why}", _JOIN_AGAIN)
