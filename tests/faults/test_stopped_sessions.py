"""The hub drops sessions whose client has silently gone. A stopped process stands in for a cut cable.

The hub's deadlines are shortened in a copy of its sources, so that they expire within a test.
"""

import json
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.faults import tree
from tests.faults.scale import long_only
from tests.faults.served import JSON, Served
from tests.faults.tree import Breakage, breakage
from tests.support.stopwatch import Stopwatch

CONSTANTS = "synapse_git/base/constants.py"
SESSION = "hub/synapse_hub/api/connection_limits.py"
BRISK = breakage(
    "signs of life are wanted every second",
    (CONSTANTS, "SESSION_PING_SECONDS = 20.0", "SESSION_PING_SECONDS = 0.5"),
    (CONSTANTS, "SESSION_PONG_SECONDS = 10.0", "SESSION_PONG_SECONDS = 0.5"),
)
HASTY = breakage("a second to read", (CONSTANTS, "SESSION_SEND_SECONDS = 10.0", "SESSION_SEND_SECONDS = 0.5"))
UNASKED = breakage("no pings", (SESSION, "ws_ping_interval=constants.SESSION_PING_SECONDS", "ws_ping_interval=None"))
PATIENT = breakage("sends wait for ever", (SESSION, "wait(), constants.SESSION_SEND_SECONDS)", "wait(), None)"))
_WITHIN_S = 5.0
_CLIENT = """
import json, socket, sys, time
from websockets.sync.client import connect
line = socket.socket(socket.AF_UNIX)
line.connect(sys.argv[1])
with connect("ws://hub/v2/session", sock=line, compression=None, ping_interval=None) as session:
    session.send(json.dumps({"type": "register", "agent": "ana"}))
    print(json.loads(session.recv())["type"], flush=True)
    time.sleep(60)
"""


@contextmanager
def stopped(hub: Served) -> Iterator[None]:
    """Run a client that registers the name ana and is then stopped with SIGSTOP."""
    with subprocess.Popen([sys.executable, "-c", _CLIENT, hub.path()], stdout=subprocess.PIPE, text=True) as client:
        try:
            assert client.stdout is not None and client.stdout.readline() == "welcome\n"
            client.send_signal(signal.SIGSTOP)
            yield
        finally:
            client.kill()


def connected(hub: Served) -> bool:
    with hub.line(_WITHIN_S) as line:
        (name,) = json.loads(line.ask("GET", "/v2/names").body)["names"]
    return bool(name["connected"])


def cut(hub: Served) -> bool:
    """Return true if the hub drops the session in time. Asserts that it answers others promptly meanwhile."""
    in_all = Stopwatch(hub.pid)
    deadline = time.monotonic() + 6 * _WITHIN_S  # where the stopwatch stands still
    while in_all.elapsed_s() < _WITHIN_S and time.monotonic() < deadline:
        stopwatch = Stopwatch(hub.pid)
        if not connected(hub):
            return True
        assert stopwatch.elapsed_s() < 1
        time.sleep(0.1)
    return False


def flood(hub: Served) -> None:
    """Broadcast more messages than fit into the socket and the hub's buffer."""
    body = json.dumps({"agent": "ben", "body": "x" * 16_000}).encode()
    with hub.line(30.0) as line:
        for _ in range(60):
            assert line.ask("POST", "/v2/messages", [JSON], body).status == 200


def test_a_client_that_answers_no_ping_is_disconnected(tmp_path: Path) -> None:
    """It is sent no message, and never closes its connection. Its name stays reserved for it."""
    with tree.copy(BRISK) as root, Served(tmp_path, root) as hub, stopped(hub):
        assert connected(hub) and cut(hub)
        with hub.line(_WITHIN_S) as line:
            body = json.dumps({"agent": "ana", "body": "it is me"}).encode()
            assert json.loads(line.ask("POST", "/v2/messages", [JSON], body).body)["reason"] == "NAME_OWNED"


def test_a_client_that_stops_reading_is_disconnected(tmp_path: Path) -> None:
    """The hub gives up once a send has blocked for too long."""
    with tree.copy(HASTY) as root, Served(tmp_path, root) as hub, stopped(hub):
        flood(hub)
        assert cut(hub)


@long_only
@pytest.mark.parametrize(("deadlines", "broken"), [(BRISK, UNASKED), (HASTY, PATIENT)], ids=["pings", "sends"])
def test_a_stopped_client_stays_connected_without_pings_or_send_deadline(
    tmp_path: Path, deadlines: Breakage, broken: Breakage
) -> None:
    """This shows that the two tests above can fail."""
    with tree.copy(deadlines, broken) as root, Served(tmp_path, root) as hub, stopped(hub):
        if deadlines is HASTY:
            flood(hub)
        time.sleep(1.3)
        assert connected(hub)
