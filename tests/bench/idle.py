"""Measure the processor use of the hub and its child processes while many repositories are idle."""

import time
from contextlib import ExitStack
from pathlib import Path

from tests.bench.measure import Row, hub_processor_s
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.box import Box

REPOSITORIES = 50
GOAL_PERCENT = 1.0
# Longer than the hub stays alert after the last activity.
SETTLE_S = 70.0
IDLE_S = 60.0


def rows(box: Box) -> list[Row]:
    """Measure with an uncommitted edit in each repository: while its session waits, after its end, and with a claim."""
    box.done("synapse-git", "agents", "install", "claude", "--user")
    roots = [box.init(f"idle-{number}") for number in range(REPOSITORIES)]
    with ExitStack() as sessions:
        for root in roots:
            sessions.callback(_session_with_an_edit(box, root).exit)
        waiting = _idle_row(box, "a waiting session in each")
    ended = _idle_row(box, "their sessions ended")
    for root in roots:
        box.done("synapse-git", "claim", "-t", "task", "src", cwd=root, agent="ana")
    return [waiting, ended, _idle_row(box, "a claim in each")]


def _session_with_an_edit(box: Box, root: Path) -> SimulatedAgent:
    box.done("synapse-git", "install", cwd=root)
    session = SimulatedAgent.started(box, root, route=OwnProcess, batches=False)
    session.append("src/a.py")
    session.event("Stop")
    return session


def _idle_row(box: Box, situation: str) -> Row:
    time.sleep(SETTLE_S)
    before_s = hub_processor_s(box)
    time.sleep(IDLE_S)
    percent = (hub_processor_s(box) - before_s) / IDLE_S * 100
    return Row(f"share of a core, {REPOSITORIES} idle repositories, {situation}; limit", percent, GOAL_PERCENT, 1, "%")
