"""Two hubs share a PostgreSQL journal. No fault of a hub, the database or the network loses a grant."""

import signal
import statistics
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from tests.faults import history, tree
from tests.faults.scale import LONG, long_only, times
from tests.faults.served import Served, ask
from tests.faults.takeover import Owners, play
from tests.faults.tree import Breakage, breakage
from tests.support import postgres
from tests.support.waiting import until

STORE = "hub/synapse_hub/journal/postgres_store.py"
# Shorter leases keep the short form of these tests fast.
BRIEF = breakage(
    "leases are brief", (STORE, "LEASE_S = 3.0", "LEASE_S = 1.0"), (STORE, "_BEAT_S = 0.5", "_BEAT_S = 0.1")
)
NEVER_LOOKS = breakage(
    "a leader never learns that it was replaced",
    (STORE, "return boot_seconds() < self._until", "return self._term > 0"),
    (STORE, "self._term = -1  #", "pass  #"),
)


def last_copy(owners: Owners) -> Path:
    """Return the path of the leading hub's copy of the journal."""
    return owners.hubs[owners.leader()].state / "journal.db"


@contextmanager
def sources(*broken: Breakage) -> Iterator[Path]:
    with ExitStack() as stack:
        changes = (*broken, *(() if LONG else (BRIEF,)))
        yield stack.enter_context(tree.copy(*changes)) if changes else tree.ROOT


@long_only
@pytest.mark.skipif(bool(postgres.MISSING), reason=postgres.MISSING)
def test_two_hubs_on_one_database_lose_nothing_and_grant_nothing_twice(tmp_path: Path) -> None:
    """Hubs are killed, stopped and cut off, the database is killed and replaced by its standby, under 16 clients.

    `play` fails if no hub grants again after a fault. `tests.bench.takeover` measures how soon one does.
    """
    with sources() as root, Owners(tmp_path, root, replicated=True) as owners:
        calls, gaps = play(owners, times(5, 100), seed=7)
        assert history.check(calls, last_copy(owners)) == []
    print(f"{len(calls)} calls, without a grant: median {statistics.median(gaps):.1f} s, longest {max(gaps):.1f} s")


@pytest.mark.skipif(bool(postgres.MISSING), reason=postgres.MISSING)
@pytest.mark.parametrize(
    ("broken", "status"), [((), 503), pytest.param((NEVER_LOOKS,), 200, marks=long_only)], ids=["as it is", "broken"]
)
def test_a_replaced_leader_does_not_answer_from_stale_state(
    tmp_path: Path, broken: tuple[Breakage, ...], status: int
) -> None:
    """The leader is paused until the other hub grants, and then answers 503. The broken variant answers 200."""
    with sources(*broken) as root, Owners(tmp_path, root, replicated=False) as owners:
        before = owners.leader()
        stopped, other = owners.hubs[before], owners.hubs[1 - before]
        with stopped.line(20) as line:
            ask(line, "/v2/claims")
            stopped.signal(signal.SIGSTOP)
            until(lambda: granted_by(other), 20)
            threading.Timer(0.3, stopped.signal, [signal.SIGCONT]).start()
            assert ask(line, "/v2/claims")["http"] == status


def granted_by(hub: Served) -> bool:
    with hub.line(5) as line:
        return bool(ask(line, "/v2/claim", {"agent": "ana", "task_id": "t", "paths": ["src"]})["http"] == 200)
