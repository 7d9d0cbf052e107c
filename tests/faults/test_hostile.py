"""Malformed, huge and slow requests do not hurt other clients, use much memory, or write to the journal."""

import os
import resource
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings

from synapse_git.base.constants import MAX_BODY_BYTES
from synapse_git.base.errors import HubUnreachable
from tests.faults import broken, tree
from tests.faults.grammar import BODIES, HOSTILE, message
from tests.faults.scale import long_only, times
from tests.faults.served import Served, ask
from tests.faults.tree import breakage
from tests.support.waiting import until

MEGABYTE = 1024
PROTOCOL = "hub/synapse_hub/api/connection_limits.py"
NO_DEADLINES = breakage(
    "no deadlines",
    (PROTOCOL, "self._deadline = self.loop.call_later(seconds, self._late)", "self._deadline = None"),
)

QUIET_LOG_BYTES = 10_000
SPINNING = breakage("spins", ("hub/synapse_hub/__main__.py", "= uvloop.new_event_loop()", "= asyncio.new_event_loop()"))


def memory(pid: int, what: str = "VmRSS") -> int:
    """Return the resident memory of a process in KB: the current amount, or the peak with ``VmHWM``."""
    (line,) = (line for line in Path(f"/proc/{pid}/status").read_text().splitlines() if line.startswith(what))
    return int(line.split()[1])


def seq(hub: Served) -> int:
    with hub.line(10.0) as line:
        return int(ask(line, "/v2/claims")["seq"])


def sent(path: str, raw: bytes, patience_s: float = 10.0) -> bytes:
    """Send ``raw``, and return what arrives until the hub closes. The reply is b'' if the hub cuts the connection."""
    with socket.socket(socket.AF_UNIX) as line:
        line.settimeout(patience_s)
        line.connect(path)
        with suppress(BrokenPipeError, ConnectionResetError):
            line.sendall(raw)
        reply = b""
        with suppress(ConnectionResetError):
            while more := line.recv(65536):
                reply += more
        return reply


@contextmanager
def others(hub: Served) -> Iterator[list[float]]:
    """Run a normal client during the block, and assert that it is always served. Yields its response times."""
    took: list[float] = []
    broken: list[Exception] = []
    stop = threading.Event()

    def work() -> None:
        try:
            with hub.line(600.0) as line:
                while not stop.wait(0.01):
                    begun = time.monotonic()
                    assert ask(line, "/v2/claims")["http"] == 200
                    took.append(time.monotonic() - begun)
        except (OSError, HubUnreachable, AssertionError) as error:
            broken.append(error)

    thread = threading.Thread(target=work)
    thread.start()
    try:
        # The hub drops a new connection that stays silent. On a busy machine, the block could hold up the first request
        # for that long, as when Hypothesis starts.
        until(lambda: took or broken)
        yield took
    finally:
        stop.set()
        thread.join(30)
    assert not broken and took


@contextmanager
def untouched(hub: Served) -> Iterator[None]:
    """Assert that the block adds no event to the journal, and that the hub's peak memory grows little."""
    sent(hub.path(), message("POST", "/v2/claim", b" " * MAX_BODY_BYTES))
    before, rows = memory(hub.pid), seq(hub)
    yield
    assert seq(hub) == rows
    assert memory(hub.pid, "VmHWM") - before <= 16 * MEGABYTE


def test_malformed_requests_cause_no_server_error_and_write_nothing(tmp_path: Path) -> None:
    """The only 5xx status allowed is 503."""
    with Served(tmp_path) as hub:
        path = hub.path()

        @settings(
            max_examples=times(300, 20_000), deadline=None, database=None, derandomize=True,
            suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large],
        )  # fmt: skip
        @given(HOSTILE)
        def send(raw: bytes) -> None:
            reply = sent(path, raw)
            status = reply[9:12]
            assert not status.startswith(b"5") or status == b"503", reply[:300]

        with hub.line(10.0) as line:
            assert ask(line, "/v2/claim", BODIES["/v2/claim"])["http"] == 200
        with untouched(hub), others(hub):
            send()


def large_bodies(hub: Served, rounds: int = 3) -> None:
    """Send bodies of forty times the size limit. They are chunked, so no Content-Length announces their size."""
    # Not blanks: a hub without a cap would parse them all, twice, before it answers.
    piece = b"fffff\r\n" + b"x" * 0xFFFFF + b"\r\n"
    head = b"POST /v2/claim HTTP/1.1\r\nHost: hub\r\nContent-Type: application/json\r\nConnection: close\r\n"
    head += b"Transfer-Encoding: chunked\r\n\r\n"
    for _ in range(rounds):
        sent(hub.path(), head + piece * 40 + b"0\r\n\r\n", patience_s=60.0)


def test_oversized_bodies_are_not_kept_in_memory(tmp_path: Path) -> None:
    """The hub refuses a body as soon as it exceeds the limit."""
    with Served(tmp_path) as hub, untouched(hub), others(hub):
        large_bodies(hub)


@long_only
def test_the_check_catches_a_hub_without_a_body_limit(tmp_path: Path) -> None:
    with tree.copy(broken.READS_ANY_BODY) as root, Served(tmp_path, root) as hub:
        with pytest.raises(AssertionError), untouched(hub):
            large_bodies(hub)


def dripped(hub: Served, connections: int, seconds: float) -> int:
    """Send one byte at a time on many connections. Return how many are still open after ``seconds``."""
    with ExitStack() as stack:
        lines = [stack.enter_context(socket.socket(socket.AF_UNIX)) for _ in range(connections)]
        for line in lines:
            line.connect(hub.path())
            line.send(b"GET /v2/health HTTP/1.1\r\nX-Slow: ")
        end = time.monotonic() + seconds
        alive = lines
        while alive and time.monotonic() < end:
            alive = [line for line in alive if _dripped(line)]
            time.sleep(0.2)
        return len(alive)


def _dripped(line: socket.socket) -> bool:
    try:
        return line.send(b"G") == 1
    except OSError:
        return False


def test_slow_senders_are_disconnected_while_others_are_served(tmp_path: Path) -> None:
    """Four hundred clients each send one byte every fifth of a second."""
    with Served(tmp_path) as hub, untouched(hub), others(hub):
        assert dripped(hub, 400, 6.0) == 0


@long_only
def test_the_check_catches_a_hub_without_deadlines(tmp_path: Path) -> None:
    """Such a hub keeps slow senders connected."""
    with tree.copy(NO_DEADLINES) as root, Served(tmp_path, root) as hub:
        assert dripped(hub, 20, 3.0) == 20


@long_only
def test_ten_thousand_idle_connections_cost_the_others_nothing(tmp_path: Path) -> None:
    """The hub closes them in time, and its memory grows only a little."""
    many = 10_000
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = many + 200 + len(os.listdir("/proc/self/fd"))
    if 0 < hard < wanted:
        pytest.skip(f"only {hard} descriptors are allowed here")
    resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
    with Served(tmp_path) as hub, others(hub), ExitStack() as stack:
        before = memory(hub.pid)
        lines = [stack.enter_context(socket.socket(socket.AF_UNIX)) for _ in range(many)]
        for line in lines:
            line.connect(hub.path())  # waits while the hub has not yet taken those before
            line.settimeout(10)
        assert all(line.recv(1) == b"" for line in lines)
        # One costs some 3 KB while it is there, which the allocator may keep for the next.
        assert memory(hub.pid) - before <= 64 * MEGABYTE
        assert seq(hub) == 0


def few_descriptors() -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))


def crowded(hub: Served, seconds: float = 1.5) -> int:
    """Open more connections than the hub has file descriptors, and return the size of its log."""
    with ExitStack() as stack:
        for _ in range(120):
            extra = stack.enter_context(socket.socket(socket.AF_UNIX))
            extra.settimeout(0.2)
            with suppress(OSError):
                extra.connect(hub.path())
        time.sleep(seconds)
    return (hub.state / "test.log").stat().st_size


def test_a_hub_without_descriptors_does_not_spin(tmp_path: Path) -> None:
    """Connections that cannot be accepted must not cause a busy loop, which would show as a growing log."""
    with Served(tmp_path, prepare=few_descriptors) as hub:
        assert crowded(hub) < QUIET_LOG_BYTES


@long_only
def test_the_check_catches_a_hub_that_spins_without_descriptors(tmp_path: Path) -> None:
    """The standard library's event loop keeps retrying the accept, and logs each failure."""
    with tree.copy(SPINNING) as root, Served(tmp_path, root, prepare=few_descriptors) as hub:
        assert crowded(hub) > QUIET_LOG_BYTES


def test_a_hub_without_descriptors_recovers(tmp_path: Path) -> None:
    """New connections fail while no descriptor is free. Afterwards the hub grants again, and has lost no claim."""
    with Served(tmp_path, prepare=few_descriptors) as hub, hub.line(30.0) as kept:
        body = {"task_id": "t1", "agent": "ana", "worktree": "wt:1", "paths": ["a"]}
        assert ask(kept, "/v2/claim", body)["http"] == 200
        with ExitStack() as stack:
            for _ in range(120):
                extra = stack.enter_context(socket.socket(socket.AF_UNIX))
                extra.settimeout(0.5)
                with suppress(OSError):
                    extra.connect(hub.path())
            with suppress(HubUnreachable):  # it may have been turned away with them
                assert ask(kept, "/v2/claim", body | {"task_id": "t2", "paths": ["b"]})["http"] in (200, 503)

        def claim_again() -> dict[str, object] | None:
            with suppress(OSError, HubUnreachable), hub.line(2.0) as line:
                return ask(line, "/v2/claim", body | {"task_id": "t3", "paths": ["c"]})
            return None

        assert until(claim_again, 10.0)["http"] == 200
        with hub.line(30.0) as line:
            assert {one["task_id"] for one in ask(line, "/v2/claims")["claims"]} >= {"t1", "t3"}
