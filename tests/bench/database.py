"""Measure a claim when the hub's journal is in PostgreSQL, with and without a synchronous standby."""

import itertools
import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import cache
from pathlib import Path

from synapse_git.client.hub_client import HubConnection
from synapse_hub import hub_config
from synapse_hub.hub_config import HubFile
from tests.bench.measure import Row, medians
from tests.faults.served import Served, ask
from tests.support import postgres
from tests.support.box import Box

ROUNDS = 300
GOAL = 2.5


def rows(box: Box) -> list[Row]:
    """Return no rows if PostgreSQL is not installed."""
    if postgres.MISSING:
        return []
    with ExitStack() as stack:
        alone, primary, standby = (stack.enter_context(postgres.Server()) for _ in range(3))
        journals = {"file": "", "alone": alone.new(), "replicated": primary.new()}
        standby.follow(primary)
        pairs = {name: _pair(stack, box.cwd / name, url) for name, url in journals.items()}
        claims, releases = ({name: pair[at] for name, pair in pairs.items()} for at in (0, 1))
        found = medians(claims, ROUNDS, releases)
    floor = found["file"] * 1e3
    return [
        Row("claim, journal in PostgreSQL; baseline: in a file", found["alone"] * 1e3, floor, GOAL),
        Row("the same with a synchronous standby", found["replicated"] * 1e3, floor, GOAL),
    ]


def _pair(stack: ExitStack, home: Path, url: str) -> tuple[Callable[[], None], Callable[[], None]]:
    """Start a hub with the journal at ``url``. Return actions that claim and release a path over its socket."""
    hub = Served(home)
    hub.state.mkdir(parents=True)
    if url:
        hub_config.write(str(hub.state), HubFile(journal=url))
    stack.enter_context(hub)
    numbers, held = itertools.count(), list[str]()

    @cache
    def connection() -> HubConnection:
        return stack.enter_context(HubConnection(hub.path(), time.monotonic() + 600))

    def claim() -> None:
        held.append(f"t{next(numbers)}")
        body = {"agent": "ana", "task_id": held[-1], "worktree": "wt:1", "paths": [f"src/{held[-1]}"]}
        assert ask(connection(), "/v2/claim", body)["http"] == 200

    def release() -> None:
        if held:
            assert ask(connection(), "/v2/release", {"agent": "ana", "task_id": held.pop()})["http"] == 200

    return claim, release
