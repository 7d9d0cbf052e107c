"""Connections to our listeners: no patience for what drips, and on the socket who is asking, by the kernel's word.

uvicorn has neither deadlines nor caps for headers and bodies; one silent client would stay for ever and one loud one
take all memory. It also reads whatever a session sends before the application sees any of it: tiny frames, pings and
empty fragments would take time and memory without ever being a message. These subclasses put bounds to both.
"""

from __future__ import annotations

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

# A stream of paths may be longer than other bodies, as long as it moves on, but not go on for ever.
_STREAM_DEADLINE_SECONDS = 20.0
_LEAST_PROGRESS_BYTES = 8192
# A stream to a slow reader pauses with this much unsent. The default for TLS is eight times as much.
_WRITE_BUFFER_BYTES = 64 << 10


class _Corked:
    """The way out for answers: a head waits for the body that comes with it, so that one write wakes the asker once."""

    def __init__(self, transport: asyncio.Transport, loop: asyncio.AbstractEventLoop) -> None:
        self._transport = transport
        self._loop = loop
        self._held = b""

    def write(self, data: bytes) -> None:
        if self._held:
            self._held += data
            self._flush()
        elif data.startswith(b"HTTP/1.1 "):
            # A stream may have nothing to say yet, and an answer to HEAD never has.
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


def _asker(transport: asyncio.BaseTransport) -> int | None:
    """The uid at the other end, None over TCP, where the listener sees to that. Other users are cut off."""
    connected: socket.socket = transport.get_extra_info("socket")
    if connected.family != socket.AF_UNIX:
        return None
    uid = peer(connected)[1]
    if uid != os.geteuid():
        cast("asyncio.Transport", transport).abort()
    return uid


class BoundedProtocol(HttpToolsProtocol):
    _corked: _Corked
    _socket: socket.socket
    _uid: int | None = None
    _deadline: asyncio.TimerHandle | None = None
    _header_bytes = 0
    _headers_done = False
    _in_message = False
    _stream_ends: float | None = None
    _streamed_bytes = 0

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]  # never another kind
        super().connection_made(transport)
        transport.set_write_buffer_limits(_WRITE_BUFFER_BYTES)
        self._uid = _asker(transport)
        self._socket = transport.get_extra_info("socket")
        self._corked = _Corked(transport, self.loop)
        self._expect(constants.RECEIVE_DEADLINE_SECONDS)

    def connection_lost(self, exc: Exception | None) -> None:
        self._satisfied()
        super().connection_lost(exc)

    def data_received(self, data: bytes) -> None:
        """Count header bytes until they are complete."""
        if not self._in_message:
            self._in_message, self._headers_done, self._header_bytes = True, False, 0
            self._expect(constants.RECEIVE_DEADLINE_SECONDS)
        if not self._headers_done:
            self._header_bytes += len(data) if len(data) < constants.MAX_HEADER_BYTES else 0
            if self._header_bytes > constants.MAX_HEADER_BYTES or (
                len(data) > constants.MAX_HEADER_BYTES and b"\r\n\r\n" not in data
            ):
                self._refuse()
                return
        self._streamed_bytes += len(data)
        super().data_received(data)

    def on_message_begin(self) -> None:
        super().on_message_begin()
        cast("dict[str, object]", self.scope).update({PEER: self._uid, SOCKET: self._socket})

    def on_headers_complete(self) -> None:
        """Headers are in: the body has its own deadline."""
        self._headers_done = True
        headers: dict[bytes, bytes] = dict(self.headers)
        streamed = headers.get(b"content-type") == PATHS_TYPE.encode()
        self._stream_ends = self.loop.time() + _STREAM_DEADLINE_SECONDS if streamed else None
        self._streamed_bytes = 0
        self._expect(constants.RECEIVE_DEADLINE_SECONDS)
        super().on_headers_complete()
        if self.cycle is not None:  # as it is where a session begins
            self.cycle.transport = self._corked  # type: ignore[assignment]  # all of a transport that an answer needs

    def handle_websocket_upgrade(self) -> None:
        """The connection belongs to a session from here on, which has deadlines of its own."""
        self._satisfied()
        super().handle_websocket_upgrade()

    def on_message_complete(self) -> None:
        self._satisfied()
        self._in_message, self._stream_ends = False, None
        super().on_message_complete()

    def _expect(self, seconds: float) -> None:
        self._satisfied()
        self._deadline = self.loop.call_later(seconds, self._late)

    def _satisfied(self) -> None:
        if self._deadline is not None:
            self._deadline.cancel()
            self._deadline = None

    def _late(self) -> None:
        """The time is up; a stream that moved on, or that we ourselves have stopped reading, gets more of it."""
        moved = self._streamed_bytes >= _LEAST_PROGRESS_BYTES or self.flow.read_paused
        if moved and self._stream_ends is not None and self.loop.time() < self._stream_ends:
            self._streamed_bytes = 0
            self._expect(constants.RECEIVE_DEADLINE_SECONDS)
        else:
            self._refuse()

    def _refuse(self) -> None:
        """Cut the connection: too slow or too large to be one of our clients."""
        self._satisfied()
        if not self.transport.is_closing():
            self.transport.abort()


# ---- sessions ----

# So much is parsed before the counts are looked at: a chunk of tiny frames must not keep the loop.
_SLICE_BYTES = 4096
# Messages that the conversation has not taken, and fragments of one message. A slice holds 682 frames at most.
_MOST_WAITING = 64
_MOST_FRAGMENTS = 1024
# Pings of the client's own: so many at once, and one in so many seconds over time.
_MOST_PINGS = 16
_PING_EVERY_S = 1.0
_CLOSE_S = 2.0


class SessionProtocol(WebSocketsSansIOProtocol):
    _uid: int | None = None
    _pings = 0.0
    _pinged_at = 0.0

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self.close_timeout = _CLOSE_S
        self._uid = _asker(transport)

    def data_received(self, data: bytes) -> None:
        """Feed ``data`` in slices, as long as the client keeps to its bounds."""
        for start in range(0, len(data), _SLICE_BYTES):
            if self.transport.is_closing():
                return
            super().data_received(data[start : start + _SLICE_BYTES])
            if self.queue.qsize() > _MOST_WAITING or len(self.frames) > _MOST_FRAGMENTS:
                self._cut()

    def handle_connect(self, event: http11.Request) -> None:
        """Tell the conversation who is asking; its task has not begun when this returns."""
        super().handle_connect(event)
        if not self.close_sent:
            cast("dict[str, object]", self.scope)[PEER] = self._uid

    def handle_ping(self) -> None:
        """Answer, unless there are too many to be meant."""
        now = self.loop.time()
        self._pings = max(0.0, self._pings - (now - self._pinged_at) / _PING_EVERY_S) + 1
        self._pinged_at = now
        if self._pings > _MOST_PINGS:
            self._cut()
        else:
            super().handle_ping()

    async def send(self, message: ASGISendEvent) -> None:
        """As usual; but who does not read what it is sent, or does not take part in a close, is cut."""
        if message["type"] == "websocket.close":
            self.loop.call_later(_CLOSE_S, self._cut)
        if not self.writable.is_set():
            try:
                await asyncio.wait_for(self.writable.wait(), constants.SESSION_SEND_SECONDS)
            except TimeoutError:
                self._cut()
        await super().send(message)

    def keepalive_timeout(self) -> None:
        """No sign of life: whoever reads nothing would hold up a polite close for ever."""
        super().keepalive_timeout()
        self._cut()

    def _cut(self) -> None:
        self.transport.abort()


def configured(app: ASGIApp) -> uvicorn.Config:
    """How any of our listeners serves ``app``."""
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
        # Longer than a member keeps its connection for outlines.
        timeout_keep_alive=50,
        # How long an open stream or request may hold up a stop.
        timeout_graceful_shutdown=2,
    )
