"""A TCP proxy between two hosts, with which a test delays, drops or cuts their traffic."""

import queue
import random
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from typing import Self


class Proxy:
    """A context manager that listens on the port ``at``, or on a free one, and forwards to ``port``.

    Attributes:
        swallow: How many answers to lose. The connection is closed when the answer arrives at the proxy. This affects
            only connections that send something after the attribute is set, and not one that only listens.
        closed: Close each new connection at once.
        delay_s: The longest random delay for each piece of a request, so that connections overtake each other.
        silent: Hold back all traffic, as if a cable were cut.
        deaf: Like ``silent``, but only for answers.
        mute: Like ``silent``, but only for requests.
        ignore: How many more new connections stay open without anything being forwarded.
        round_trip_s: The latency.
    """

    def __init__(self, port: int, at: int = 0) -> None:
        self._target = port
        self._listener = socket.create_server(("127.0.0.1", at))
        self.port: int = self._listener.getsockname()[1]
        self._swallow = 0
        self._asked: set[socket.socket] = set()
        self.closed = False
        self.delay_s = 0.0
        self.silent = False
        self.ignore = 0
        self.round_trip_s = 0.0
        self.deaf = self.mute = False
        self.accepted = 0
        self._forgotten: set[socket.socket] = set()
        self._lines: list[socket.socket] = []

    @property
    def swallow(self) -> int:
        return self._swallow

    @swallow.setter
    def swallow(self, count: int) -> None:
        self._asked.clear()
        self._swallow = count

    def __enter__(self) -> Self:
        threading.Thread(target=self._accept, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.closed = True
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self.cut()
        self.heal()

    def cut(self) -> None:
        """Close all open connections."""
        for line in self._lines:
            with suppress(OSError):
                line.shutdown(socket.SHUT_RDWR)
            line.close()
        self._lines.clear()

    def heal(self) -> None:
        """Deliver the data that was held back, and end ``silent``, ``deaf``, ``mute`` and the latency."""
        self.silent = self.deaf = self.mute = False
        self.round_trip_s = 0.0

    def forget(self) -> None:
        """Drop all that the open connections send from now on, as a NAT does that has forgotten them."""
        self._forgotten.update(self._lines)

    def _received(self, line: socket.socket) -> Iterator[bytes]:
        """Yield the data from the socket ``line``, each piece half a round trip late. Raises: OSError."""
        pieces = queue.SimpleQueue()

        def read() -> None:
            try:
                while data := line.recv(65536):
                    pieces.put((time.monotonic() + self.round_trip_s / 2, data))
                pieces.put(None)
            except OSError as error:
                pieces.put(error)

        line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        threading.Thread(target=read, daemon=True).start()
        while piece := pieces.get():
            if isinstance(piece, OSError):
                raise piece
            due_at, data = piece
            time.sleep(max(0.0, due_at - time.monotonic()))
            if line not in self._forgotten:
                yield data

    def _accept(self) -> None:
        while True:
            try:
                near, _ = self._listener.accept()
            except OSError:
                return
            self.accepted += 1
            if self.closed:
                near.close()
                continue
            if self.ignore:
                self.ignore -= 1
                self._lines.append(near)
                continue
            try:
                far = socket.create_connection(("127.0.0.1", self._target))
            except OSError:  # the target hub is down, and the client must notice that too
                near.close()
                continue
            self._lines += [near, far]
            threading.Thread(target=self._pass, args=(near, far), daemon=True).start()
            threading.Thread(target=self._answer, args=(near, far), daemon=True).start()

    def _pass(self, near: socket.socket, far: socket.socket) -> None:
        time.sleep(self.round_trip_s)  # TCP's handshake
        with suppress(OSError):
            for data in self._received(near):
                self._asked.add(near)
                while self.silent or self.mute:
                    time.sleep(0.02)
                time.sleep(random.uniform(0, self.delay_s))
                far.sendall(data)
            far.shutdown(socket.SHUT_WR)

    def _answer(self, near: socket.socket, far: socket.socket) -> None:
        with suppress(OSError):
            for data in self._received(far):
                # 0x17 begins a TLS record of application data, so the handshake of this connection is over.
                if self._swallow and near in self._asked and data[:1] == b"\x17":
                    self._swallow -= 1
                    break
                while self.silent or self.deaf:
                    time.sleep(0.02)
                near.sendall(data)
        for line in (near, far):
            with suppress(OSError):
                line.shutdown(socket.SHUT_RDWR)
