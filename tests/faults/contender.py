"""A process that competes with others for one agent name, to check that only one session has the name at a time.

Usage: ``python -m tests.faults.contender SOCKET MARK SECONDS SEED``.

While it has the name, the process locks the file MARK, so a second holder would fail to get that lock. It prints "turn"
each time it has the name, and a line for each violation. Depending on the seed, it then releases the name, disconnects
and comes back, or kills itself.
"""

import fcntl
import json
import os
import random
import signal
import socket
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from websockets.exceptions import ConnectionClosed
from websockets.sync.client import ClientConnection, connect

from synapse_git.client.hub_client import HubConnection

NAME = "one"
TURN = "turn"
_JSON = ("Content-Type", "application/json")
_PATIENCE_S = 20.0
# The hub reserves a name for a session that has disconnected. This time is shorter than that reservation, so the name
# must still be reserved within it.
_SURELY_KEPT_S = 0.2


def main(argv: Sequence[str]) -> int:
    """Compete for the name for SECONDS."""
    path, mark, seconds, seed = argv
    chance, deadline = random.Random(seed), time.monotonic() + float(seconds)
    secret = f"{chance.getrandbits(256):064x}"
    hung_up = 0.0
    while time.monotonic() < deadline:
        hung_up = _attempt(path, mark, secret, chance, hung_up)
        time.sleep(0 if hung_up else chance.random() * 0.05)
    return 0


def _attempt(path: str, mark: str, secret: str, chance: random.Random, hung_up: float) -> float:
    """Try once to get the name.

    Return the time at which this process disconnected without releasing the name, or 0 if it did not. ``hung_up`` is
    the previous attempt's result.
    """
    line = socket.socket(socket.AF_UNIX)
    line.connect(path)
    try:
        with connect("ws://hub/v2/session", sock=line, compression=None, ping_interval=None) as session:
            session.send(json.dumps({"type": "register", "agent": NAME, "secret": secret}))
            if json.loads(session.recv(_PATIENCE_S))["type"] != "welcome":
                if time.monotonic() < hung_up + _SURELY_KEPT_S:
                    print("the name was not kept for its session", flush=True)
                return 0.0
            with _alone(mark):
                _try_without_secret(path)
                time.sleep(chance.random() * 0.02)
            return _leave(session, line, chance)
    except ConnectionClosed:
        return 0.0


@contextmanager
def _alone(mark: str) -> Iterator[None]:
    """Hold the lock on the file ``mark`` during the block. Report a violation if another process holds it."""
    descriptor = os.open(mark, os.O_RDWR | os.O_CREAT, 0o600)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        print(TURN, flush=True)
        yield
    except BlockingIOError:
        print("two have the name", flush=True)
    finally:
        os.close(descriptor)


def _try_without_secret(path: str) -> None:
    body = json.dumps({"agent": NAME, "body": "it is me"}).encode()
    with HubConnection(path, time.monotonic() + _PATIENCE_S) as line:
        if json.loads(line.ask("POST", "/v2/messages", [_JSON], body).body).get("reason") != "NAME_OWNED":
            print("somebody acted under the name without its secret", flush=True)


def _leave(session: ClientConnection, line: socket.socket, chance: random.Random) -> float:
    """Give up the name in a random way. Return the time of the disconnect if the name stays reserved, or 0."""
    kind = chance.random()
    if kind < 0.1:
        os.kill(os.getpid(), signal.SIGKILL)
    if kind < 0.4:
        hung_up = time.monotonic()
        line.shutdown(socket.SHUT_RDWR)
        return hung_up
    session.send(json.dumps({"type": "release"}))
    # Wait for the hub to close the session, or to send a last message.
    session.recv(_PATIENCE_S)
    return 0.0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
