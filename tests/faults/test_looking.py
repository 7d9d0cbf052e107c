"""However many agents there are, a look at them is quick and costs next to nothing."""

from __future__ import annotations

import json
import os
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Any

import pytest

from synapse_git.base.errors import HubUnreachable
from synapse_git.client import hub_client
from synapse_hub.core.commands import RegisterWorktree, TakeClaim
from tests.box import Box
from tests.faults import scale
from tests.hub.services import running
from tests.stopwatch import Stopwatch
from tests.waiting import until

AGENTS, CLAIMS, PATHS = 50, 100, 10
WORKTREES = 5
CHANGES = scale.times(3, 40)
PAUSE_S = 0.5


@pytest.fixture
def busy(box: Box) -> Iterator[Box]:
    """50 agents in 5 worktrees hold 1,000 paths by 100 claims."""
    box.state.mkdir(parents=True, mode=0o700)
    with running(box.state, clock=None) as rig:
        rig.clock.at = time.time()
        for number in range(WORKTREES):
            rig.do(RegisterWorktree(worktree=f"wt:{number}", root=f"{box.cwd}/{number}", namespace="shop"))
        for number in range(CLAIMS):
            given: dict[str, Any] = {"agent": f"claude-{number % AGENTS}", "worktree": f"wt:{number % WORKTREES}"}
            paths = tuple(f"src/part{number}/file{each}.py" for each in range(PATHS))
            rig.do(
                TakeClaim(**given, task_id=f"t{number}", namespace="shop", principal="uid:0", paths=paths, ttl_s=9000)
            )
    box.done("synapse-git", "hub", "start")
    yield box


def processor_s(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


@pytest.mark.skipif(not Path("/proc/self/stat").exists(), reason="the kernel does not tell what a process has used")
def test_a_change_shows_within_half_a_second_and_looking_costs_little(busy: Box) -> None:
    """Two changes a second; what the same changes cost without anybody looking is not counted."""
    seen, looking = set[str](), threading.Event()

    def look() -> None:
        with suppress(HubUnreachable):  # until it is stopped
            for event in hub_client.stream(busy.env, "/v2/overview?follow=true"):
                looking.set()
                agents = chain(*(one["agents"] for one in json.loads(event["data"])["view"]["worktrees"]))
                for task in chain(*(one["tasks"] for one in agents if one["name"] == "ana")):
                    seen.add(task["task"])

    pid, costs, late = busy.hub_pid(), [0.0, 0.0], [0.0]
    for looked_at in (0, 1) if scale.LONG else (1,):
        if looked_at:
            threading.Thread(target=look, daemon=True).start()
            assert looking.wait(30)
            time.sleep(PAUSE_S)  # as between two changes
        before = processor_s(pid)
        for number in range(looked_at * CHANGES, (looked_at + 1) * CHANGES):
            stopwatch, next_at = Stopwatch(pid), time.monotonic() + PAUSE_S
            task = {"agent": "ana", "namespace": "shop", "task_id": f"new{number}"}
            hub_client.command(busy.env, "/v2/claim", task | {"worktree": "wt:0", "paths": [f"docs/{number}"]})
            if looked_at:
                until(partial(seen.__contains__, task["task_id"]))
                late.append(stopwatch.elapsed_s())
            time.sleep(max(0.0, next_at - time.monotonic()))
            hub_client.command(busy.env, "/v2/release", task)
        costs[looked_at] = (processor_s(pid) - before) / (CHANGES * PAUSE_S)
    print(f"shown after {max(late):.3f} s at most, for {100 * (costs[1] - costs[0]):.2f} % of a processor")
    assert max(late) < 0.5
    assert not scale.LONG or costs[1] - costs[0] < 0.02
