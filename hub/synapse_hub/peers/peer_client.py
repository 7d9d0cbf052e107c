"""Send signed requests to one peer, which is another hub of this hub's team.

A request goes over TLS with a pinned certificate, and has a deadline. A peer can have several addresses: those of its
leader and of its standbys. The client then fails over from one address to the next. Start reading at `PeerClient.ask`.
"""

import asyncio
import base64
import secrets
import socket
import ssl
import struct
import time
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

import msgspec
lazy import httpx

from synapse_git import __version__
from synapse_git.base import skew
from synapse_git.base.constants import OWNER_DEADLINE_SECONDS
from synapse_git.base.errors import REASONS
from synapse_git.client.owner_connection import reason_of
from synapse_hub.core.refusals import Refusal
from synapse_hub.hub_config import Peer
from synapse_hub.peers.rollback_check import HEARD, STAMP, RollbackCheck
from synapse_hub.peers.signatures import SignedRequest, Signer

# A hub refuses a request that was signed before the hub started. If the sender's clock is behind, a hub that has just
# started also refuses new requests. So such a request is sent again after this delay, which makes up for a clock that
# is behind by less than the delay.
_CLOCK_SKEW_DELAY_S = 1.05
# How long to wait before trying the next address of a peer that has several.
_FAILOVER_DELAY_S = 0.1
# Make closing a socket reset the connection, which discards unsent data. A request that the sender has given up on must
# not arrive later.
_RESET_ON_CLOSE = (socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
_IDLE_OPTION = getattr(socket, "TCP_KEEPIDLE", 0x10)  # macOS calls it TCP_KEEPALIVE
KEEPALIVE = (
    (socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1),
    (socket.IPPROTO_TCP, _IDLE_OPTION, 8),  # over half of `FEED_IDLE_SECONDS`: one probe between two idle batches
    (socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 1),
    (socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 5),
)
"""Socket options that end a silent connection within 13 seconds after either machine has slept or changed address."""
OUTLINES_ROUTE = "/v2/team/outlines"
FEED_ROUTE = "/v2/team/feed"
PING_ROUTE = "/v2/ping"
# One connection is kept "warm": it stays open for this long while idle. That outlasts the pause between two heartbeats,
# which are posted to `OUTLINES_ROUTE`.
_WARM_IDLE_S = 45.0
# A request to these routes is "hedged": if the answer is slow, a second copy is sent. That does no harm for a check. A
# claim is never hedged, because its second copy could be granted after the first was refused.
_HEDGED_ROUTES = ("/v2/guard",)
_WARM_ROUTES = (*_HEDGED_ROUTES, OUTLINES_ROUTE, PING_ROUTE)
JSON = {"content-type": "application/json"}
# The header in which hubs state their release, in requests and responses.
VERSION = "synapse-hub-version"
# The header in which each end of a feed (the stream of updates between two hubs) states its user's name,
# percent-encoded.
PERSON_NAME = "synapse-person"


class Unreachable(Exception):
    """A peer gave no answer that this release can use. The message says why.

    ``sent`` is true if the request may have arrived. It is then unknown whether the request took effect.
    """

    def __init__(self, why: str, *, sent: bool = False) -> None:
        super().__init__(why)
        self.sent = sent

    def refusal(self, peer: str, *, is_repeatable: bool = False) -> Refusal:
        """Make the refusal for the client that waits for ``peer``.

        ``is_repeatable`` is true if it does not matter whether the request has arrived, as for a query.
        """
        more = ". It may have been done all the same" if self.sent and not is_repeatable else ""
        return self._refusal(peer, f"{self}{more}")

    def _refusal(self, peer: str, why: str) -> Refusal:
        fix = f"Try again when {peer} is back, or see what is wrong: synapse-git team status"
        return Refusal("OWNER_UNREACHABLE", f"{peer} cannot be reached: {why}", fix)


class PeerTooOld(Unreachable):
    """The peer's release is too old (see `skew`). The peer is not away, so ``ownerDown`` does not allow a change."""

    def _refusal(self, peer: str, why: str) -> Refusal:
        return Refusal(skew.REASON, why, skew.upgrade_advice(peer))


class NotUnderstood(Unreachable):
    """The peer answered, but not with a document or a reason code that this release knows."""


class TimedOut(Unreachable):
    """No answer came before the deadline."""


class Reply(msgspec.Struct, frozen=True):
    """A hub's response: either a success, or a document that describes a refusal.

    ``alone`` is false if another copy of the request may have reached the peer. The peer might then still act on that
    copy after this response.
    """

    status: int
    headers: Mapping[str, str]
    document: dict[str, Any]
    alone: bool = True

    @property
    def reason(self) -> str:
        """The error code if the request was refused, or '' if it succeeded."""
        return "" if self.status == 200 else str(self.document["reason"])


class PeerClient:
    """Sends signed requests to the hub called ``name``."""

    def __init__(
        self,
        signer: Signer,
        name: str,
        peer: Peer,
        rollback: RollbackCheck,
        *,
        transport: httpx.AsyncBaseTransport | None = None,
        wall: Callable[[], float] = time.time,
    ) -> None:
        """Create the connection pools. Raises: Unreachable, if the peer's certificate is invalid."""
        self.name = name
        self.peer = peer
        self._signer = signer
        self._rollback = rollback
        self._wall = wall
        # The peer's addresses. The one that answered most recently comes first.
        self._urls = deque(peer.urls)
        self._warm_in_use = asyncio.Lock()
        # Whether the peer's last response came from a release that is too old.
        self._was_too_old = False
        try:
            self._transport = transport or _connection_pool(peer.certificate)
            # Requests that may wait for long, such as queued claims, get a separate pool. httpx goes through all
            # connections of a pool for each request, so they would slow down the other requests.
            self._waiting_transport = transport or _connection_pool(peer.certificate)
            self._warm_transport = transport or _connection_pool(peer.certificate, _WARM_IDLE_S)
        except (ValueError, ssl.SSLError) as error:
            raise Unreachable(f"hub.toml holds no valid address of it: {error}") from error

    @property
    def url(self) -> str:
        """The address that the next request goes to."""
        return self._urls[0]

    def fail_over(self) -> None:
        """Fail over to the peer's next address."""
        self._urls.rotate(-1)

    async def ask(
        self, method: str, target: str, headers: Mapping[str, str], body: bytes = b"", *, deadline_s: float
    ) -> Reply:
        """Send a request, and retry if the connection broke. That is safe, since commands have idempotency keys.

        Raises:
            Unreachable: no answer within ``deadline_s``.
            NotUnderstood, PeerTooOld: kinds of Unreachable.
        """
        try:
            async with asyncio.timeout(deadline_s):
                # A peer that is too old would carry out the request, although we discard its answer. So first find out
                # whether it has been upgraded.
                if self._was_too_old:
                    ping = await self._ask(SignedRequest("POST", PING_ROUTE, dict(JSON), b"{}"), deadline_s)
                    check_release(self.name, ping.headers, sent=False)
                reply = await self._ask(SignedRequest(method, target, dict(headers), body), deadline_s)
        except TimeoutError:
            raise TimedOut(f"it did not answer within {deadline_s:g} s", sent=True) from None
        check_release(self.name, reply.headers, sent=True)
        return _with_upgrade_advice(self.name, reply)

    async def _ask(self, request: SignedRequest, deadline_s: float) -> Reply:
        """Send the request, with retries.

        If the peer has several addresses, try them in turn until its leader answers or the caller's deadline passes. If
        it has one address, retry once after a connection failure.
        """
        has_several_urls = len(self._urls) > 1
        attempt_timeout_s = max(deadline_s - 3.0, deadline_s / 3) if has_several_urls else None
        alone, has_failed_before = True, False
        # An EXPIRED refusal is retried once, and only if the deadline leaves time to wait first.
        may_retry_expired = deadline_s > _CLOCK_SKEW_DELAY_S
        while True:
            try:
                async with asyncio.timeout(attempt_timeout_s):
                    reply = await self._attempt(request, deadline_s)
                alone = alone and reply.alone
                if reply.reason == "EXPIRED" and may_retry_expired:
                    may_retry_expired = False
                    await asyncio.sleep(_CLOCK_SKEW_DELAY_S)
                    continue
                # A hub that is not the leader answers JOURNAL_UNAVAILABLE, so try the next address if there is one.
                if reply.reason != "JOURNAL_UNAVAILABLE" or not has_several_urls:
                    return msgspec.structs.replace(reply, alone=alone)
                alone = False
            except (Unreachable, TimeoutError) as error:
                alone = alone and isinstance(error, Unreachable) and not error.sent
                # A hub that is stopping can answer with a bare 500, so the first failure is always retried.
                if has_failed_before and isinstance(error, NotUnderstood):
                    raise
                if has_failed_before and not has_several_urls:
                    raise Unreachable(str(error), sent=not alone) from error
                has_failed_before = True
            if has_several_urls:
                self.fail_over()
                await asyncio.sleep(_FAILOVER_DELAY_S)

    async def _attempt(self, request: SignedRequest, deadline_s: float) -> Reply:
        """Choose a connection to the present address, and send the request. Raises: Unreachable."""
        # Only a request that may wait at the peer has a deadline this long.
        if deadline_s > OWNER_DEADLINE_SECONDS:
            return await self._send(request, self._waiting_transport)
        if request.target not in _WARM_ROUTES or self._warm_in_use.locked():
            return await self._send(request, self._transport)
        async with self._warm_in_use:
            if request.target in _HEDGED_ROUTES:
                return await self._send_hedged(request, deadline_s / 4)
            return await self._send(request, self._warm_transport)

    async def _send_hedged(self, request: SignedRequest, after_s: float) -> Reply:
        """Send on the warm connection. If no answer comes within ``after_s``, send a copy on another connection.

        An idle connection can die silently, for example while a laptop sleeps. Waiting for that connection must not use
        up the whole deadline.

        Raises: Unreachable.
        """
        copies = [asyncio.create_task(self._send(request, self._warm_transport))]
        try:
            await asyncio.wait(copies, timeout=after_s)
            if copies[0].done():
                return copies[0].result()
            copies.append(asyncio.create_task(self._send(request, self._transport)))
            for copy in asyncio.as_completed(copies):
                try:
                    return msgspec.structs.replace(await copy, alone=False)
                except Unreachable as error:
                    failure = error
            failure.sent = True
            raise failure
        finally:
            for task in copies:
                task.cancel()
            await asyncio.gather(*copies, return_exceptions=True)

    async def _send(self, request: SignedRequest, transport: httpx.AsyncBaseTransport) -> Reply:
        with connection_errors(self.url):
            response = await self.open(request, transport)
            body = await response.aread()
        # A "stamp" is a position in a hub's journal. Hubs echo each other's stamps to detect that a journal was put
        # back to an older state.
        self._rollback.note_stamp(self.name, response.headers.get(STAMP, ""))
        self._rollback.check(self.name, response.headers.get(HEARD, ""))
        return read_reply(response.status_code, response.headers, body)

    async def open(
        self, request: SignedRequest, transport: httpx.AsyncBaseTransport | None = None, /, **timeouts: float
    ) -> httpx.Response:
        """Sign and send ``request``, and return the response with its body still unread.

        Every call signs the request again, because the peer accepts each nonce only once.

        Args:
            transport: the connection pool to use.
            timeouts: in seconds, under the names that httpx uses for them.

        Raises: httpx.TransportError, httpx.InvalidURL.
        """
        if peer_stamp := self._rollback.heard_of(self.name):
            request.headers[HEARD] = peer_stamp
        request.headers[VERSION] = __version__
        self._signer.sign(request, self.name, now=self._wall(), nonce=secrets.token_hex(12))
        url, extensions = self.url.removesuffix("/") + request.target, {"timeout": timeouts}
        http_request = httpx.Request(
            request.method, url, headers=request.headers, content=request.body, extensions=extensions
        )
        response = await (transport or self._transport).handle_async_request(http_request)
        self._was_too_old = bool(_objection(self.name, response.headers))
        return response


def check_release(peer: str, headers: Mapping[str, str], *, sent: bool = False) -> None:
    """Raise PeerTooOld if the response with these ``headers`` comes from a release that is too old."""
    if why := _objection(peer, headers):
        raise PeerTooOld(why, sent=sent)


def _objection(peer: str, headers: Mapping[str, str]) -> str:
    # Every hub states its release. A response without one comes from something else, such as a proxy.
    return skew.objection(peer, headers[VERSION]) if VERSION in headers else ""


def _with_upgrade_advice(peer: str, reply: Reply) -> Reply:
    """Advise an upgrade if the peer has refused a request because it does not know the route or a field."""
    is_unknown = reply.status == 404 or "unknown field" in str(reply.document.get("detail"))
    if reply.reason != "INVALID_REQUEST" or not is_unknown:
        return reply
    detail = f"{peer} runs a release that cannot do this yet: {reply.document.get('detail')}"
    texts = {"detail": detail, "fix": skew.upgrade_advice(peer)}
    return msgspec.structs.replace(reply, document=reply.document | texts)


def _connection_pool(certificate: str, idle_s: float = OWNER_DEADLINE_SECONDS) -> httpx.AsyncHTTPTransport:
    return httpx.AsyncHTTPTransport(
        verify=client_context(certificate),
        limits=httpx.Limits(max_connections=None, keepalive_expiry=idle_s),
        socket_options=[_RESET_ON_CLOSE, *KEEPALIVE],
    )


def client_context(certificate: str) -> ssl.SSLContext:
    """Return TLS settings that trust only the server with this certificate (base64 of DER), at any address.

    Raises:
        ValueError, ssl.SSLError: if ``certificate`` is not a valid certificate.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False
    context.load_verify_locations(cadata=base64.b64decode(certificate, validate=True))
    return context


@contextmanager
def connection_errors(url: str) -> Iterator[None]:
    """Turn the errors of httpx into `Unreachable`, in a block that talks to ``url``."""
    try:
        yield
    except httpx.InvalidURL as error:
        raise Unreachable(f"{url} in hub.toml is not a valid address") from error
    except httpx.TransportError as error:
        sent = not isinstance(error, httpx.ConnectError | httpx.ConnectTimeout)
        raise Unreachable(reason_of(error, url), sent=sent) from error


def read_reply(status: int, headers: Mapping[str, str], body: bytes) -> Reply:
    """Parse a hub's response. Raises: NotUnderstood."""
    try:
        document = msgspec.json.decode(body, type=dict[str, Any])
    except msgspec.MsgspecError:
        raise NotUnderstood(f"it answered {status} with something else than a document", sent=True) from None
    if status != 200 and str(document.get("reason")) not in REASONS:
        why = f"it answered {status} with the unknown reason {document.get('reason')}: {document.get('detail')}"
        raise NotUnderstood(why, sent=True)
    return Reply(status, headers, document)
