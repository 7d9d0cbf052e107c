"""Limit the time and memory that one connection to the hub can use, and identify the caller on the Unix socket.

uvicorn has no deadlines or size limits for headers and bodies. A silent client could stay connected for ever, and a
client that keeps sending could use all memory. `BoundedProtocol` sets limits for HTTP.

On a WebSocket (a "session"), uvicorn reads all that arrives before the application sees any of it. Tiny frames, pings
and empty fragments could use time and memory without ever forming a message. `SessionProtocol` limits those.
"""

import asyncio
import os
import socket
from typing import cast

import uvicorn
from starlette.types import ASGIApp
from uvicorn._types import ASGISendEvent
from uvicorn.protocols.http.httptools_impl import HttpToolsProtocol
from uvicorn.protocols.websockets.websockets_sansio_impl import WebSocketsSansIOProtocol
from websockets import http11

from synapse_git.base import constants
from synapse_git.base.hub_process import peer
from synapse_git.base.repo_paths import PATHS_TYPE
from synapse_hub.api.requests import PEER, SOCKET

# A body of the type `PATHS_TYPE` streams NUL-separated paths. It may take longer than other bodies, up to this limit.
# It must deliver at least `_LEAST_PROGRESS_BYTES` in each period of `RECEIVE_DEADLINE_SECONDS`.
_STREAM_DEADLINE_SECONDS = 20.0
_LEAST_PROGRESS_BYTES = 8192
# A response to a slow reader pauses when this much is unsent. The default for TLS is eight times as much.
_WRITE_BUFFER_BYTES = 64 << 10


class _Corked:
    """A transport that holds back a response's headers until the body follows.

    Both then go out in one write, which wakes the client only once.
    """

    def __init__(self, transport: asyncio.Transport, loop: asyncio.AbstractEventLoop) -> None:
        self._transport = transport
        self._loop = loop
        self._held = b""

    def write(self, data: bytes) -> None:
        if self._held:
            self._held += data
            self._flush()
        elif data.startswith(b"HTTP/1.1 "):
            # The body may not follow at once: a stream may have no data yet, and a response to HEAD has no body. So
            # send the headers in the next iteration of the event loop at the latest.
            self._held = data
            self._loop.call_soon(self._flush)
        else:
            self._transport.write(data)

    def _flush(self) -> None:
        if self._held:
            held, self._held = self._held, b""
            self._transport.write(held)

    def close(self) -> None:
        self._flush()
        self._transport.close()

    def is_closing(self) -> bool:
        return self._transport.is_closing()


def _check_caller_uid(transport: asyncio.BaseTransport) -> int | None:
    """Return the caller's uid, as the kernel reports it, and abort the connection if that is another user.

    Return None for a TCP connection, whose listener authenticates the caller itself.
    """
    connected: socket.socket = transport.get_extra_info("socket")
    if connected.family != socket.AF_UNIX:
        return None
    uid = peer(connected)[1]
    if uid != os.geteuid():
        cast("asyncio.Transport", transport).abort()
    return uid


class BoundedProtocol(HttpToolsProtocol):
    """An HTTP connection that is aborted if a request arrives too slowly, or if its headers are too large."""

    _corked: _Corked
    _socket: socket.socket
    _uid: int | None = None
    _deadline: asyncio.TimerHandle | None = None
    _header_bytes = 0
    _headers_done = False
    _in_message = False
    _stream_deadline: float | None = None
    _streamed_bytes = 0

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]  # never another kind
        super().connection_made(transport)
        transport.set_write_buffer_limits(_WRITE_BUFFER_BYTES)
        self._uid = _check_caller_uid(transport)
        self._socket = transport.get_extra_info("socket")
        self._corked = _Corked(transport, self.loop)
        self._set_deadline(constants.RECEIVE_DEADLINE_SECONDS)

    def connection_lost(self, exc: Exception | None) -> None:
        self._cancel_deadline()
        super().connection_lost(exc)

    def data_received(self, data: bytes | memoryview) -> None:
        """Pass ``data`` to the parser, unless it makes the request's headers too large."""
        if not self._in_message:
            self._in_message, self._headers_done, self._header_bytes = True, False, 0
            self._set_deadline(constants.RECEIVE_DEADLINE_SECONDS)
        if not self._headers_done:
            # A large chunk may hold short headers and the start of the body. So it is not counted, and is refused only
            # if it lacks the blank line that ends the headers.
            self._header_bytes += len(data) if len(data) < constants.MAX_HEADER_BYTES else 0
            if self._header_bytes > constants.MAX_HEADER_BYTES or (
                len(data) > constants.MAX_HEADER_BYTES and b"\r\n\r\n" not in bytes(data)
            ):
                self._abort()
                return
        self._streamed_bytes += len(data)
        super().data_received(data)

    def on_message_begin(self) -> None:
        super().on_message_begin()
        # Pass the caller's uid and the socket on to the routes, in the request's ASGI scope.
        cast("dict[str, object]", self.scope).update({PEER: self._uid, SOCKET: self._socket})

    def on_headers_complete(self) -> None:
        """Start a new deadline for the body."""
        self._headers_done = True
        headers: dict[bytes, bytes] = dict(self.headers)
        streamed = headers.get(b"content-type") == PATHS_TYPE.encode()
        self._stream_deadline = self.loop.time() + _STREAM_DEADLINE_SECONDS if streamed else None
        self._streamed_bytes = 0
        self._set_deadline(constants.RECEIVE_DEADLINE_SECONDS)
        super().on_headers_complete()
        if self.cycle is not None:  # An upgrade to a WebSocket creates no request cycle.
            self.cycle.transport = self._corked  # type: ignore[assignment]  # it has all methods that a response uses

    def handle_websocket_upgrade(self) -> None:
        """Cancel the HTTP deadline. The connection is now a WebSocket session, which has its own deadlines."""
        self._cancel_deadline()
        super().handle_websocket_upgrade()

    def on_message_complete(self) -> None:
        self._cancel_deadline()
        self._in_message, self._stream_deadline = False, None
        super().on_message_complete()

    def _set_deadline(self, seconds: float) -> None:
        self._cancel_deadline()
        self._deadline = self.loop.call_later(seconds, self._late)

    def _cancel_deadline(self) -> None:
        if self._deadline is not None:
            self._deadline.cancel()
            self._deadline = None

    def _late(self) -> None:
        """Handle an expired deadline: abort the connection, or give a stream of paths more time.

        A stream gets more time if it has made enough progress, or if the hub itself has paused reading.
        """
        deserves_more_time = self._streamed_bytes >= _LEAST_PROGRESS_BYTES or self.flow.read_paused
        if deserves_more_time and self._stream_deadline is not None and self.loop.time() < self._stream_deadline:
            self._streamed_bytes = 0
            self._set_deadline(constants.RECEIVE_DEADLINE_SECONDS)
        else:
            self._abort()

    def _abort(self) -> None:
        """Abort the connection. The request is too slow or too large to come from one of our clients."""
        self._cancel_deadline()
        if not self.transport.is_closing():
            self.transport.abort()


# ---- sessions ----

# Check the limits below after parsing this many bytes, so that a chunk of tiny frames cannot block the event loop.
_SLICE_BYTES = 4096
# Limits on the messages that the application has not read yet, and on the fragments of one message. One slice holds at
# most 682 frames.
_MAX_QUEUED_MESSAGES = 64
_MAX_FRAGMENTS = 1024
# A client may send a burst of this many pings, and on average one ping in `_PING_EVERY_S` seconds.
_MAX_PING_BURST = 16
_PING_EVERY_S = 1.0
_CLOSE_S = 2.0


class SessionProtocol(WebSocketsSansIOProtocol):
    """A WebSocket connection that is aborted if the client floods the hub, or stops reading."""

    _uid: int | None = None
    _pings = 0.0
    _pinged_at = 0.0

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self.close_timeout = _CLOSE_S
        self._uid = _check_caller_uid(transport)

    def data_received(self, data: bytes) -> None:
        """Parse ``data`` in slices, and abort the connection as soon as the client exceeds a limit."""
        for start in range(0, len(data), _SLICE_BYTES):
            if self.transport.is_closing():
                return
            super().data_received(data[start : start + _SLICE_BYTES])
            if self.queue.qsize() > _MAX_QUEUED_MESSAGES or len(self.frames) > _MAX_FRAGMENTS:
                self._abort()

    def handle_connect(self, event: http11.Request) -> None:
        """Put the caller's uid into the ASGI scope. The application's task starts only after this has returned."""
        super().handle_connect(event)
        if not self.close_sent:
            cast("dict[str, object]", self.scope)[PEER] = self._uid

    def handle_ping(self) -> None:
        """Answer a ping, or abort the connection if the client sends too many."""
        now = self.loop.time()
        # A leaky bucket: each ping adds one, and one drains away every `_PING_EVERY_S` seconds.
        self._pings = max(0.0, self._pings - (now - self._pinged_at) / _PING_EVERY_S) + 1
        self._pinged_at = now
        if self._pings > _MAX_PING_BURST:
            self._abort()
        else:
            super().handle_ping()

    async def send(self, message: ASGISendEvent) -> None:
        """Send ``message``. Abort the connection if the client stops reading, or does not complete a close in time."""
        if message["type"] == "websocket.close":
            self.loop.call_later(_CLOSE_S, self._abort)
        if not self.writable.is_set():
            try:
                await asyncio.wait_for(self.writable.wait(), constants.SESSION_SEND_SECONDS)
            except TimeoutError:
                self._abort()
        await super().send(message)

    def keepalive_timeout(self) -> None:
        """Abort the connection when a ping gets no answer. A client that reads nothing would block a clean close."""
        super().keepalive_timeout()
        self._abort()

    def _abort(self) -> None:
        self.transport.abort()


def configured(app: ASGIApp) -> uvicorn.Config:
    """Return the uvicorn configuration with which each of the hub's listeners serves ``app``."""
    return uvicorn.Config(
        app,
        http=BoundedProtocol,
        ws=SessionProtocol,
        ws_max_size=constants.MAX_FRAME_BYTES,
        ws_ping_interval=constants.SESSION_PING_SECONDS,
        ws_ping_timeout=constants.SESSION_PONG_SECONDS,
        ws_per_message_deflate=False,
        lifespan="off",
        interface="asgi3",
        log_config=None,
        access_log=False,
        server_header=False,
        date_header=False,
        proxy_headers=False,
        # This is longer than another hub of the team keeps the connection on which it reports its unmerged changes.
        timeout_keep_alive=50,
        # How long an open stream or request may hold up a stop.
        timeout_graceful_shutdown=2,
    )
