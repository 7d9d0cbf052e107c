"""Measure whether ended sessions that left uncommitted files make a new session more expensive for the hub.

The baseline is the hub's processor time for the same short session in a new repository.
"""

import time

from tests.bench.measure import Row, hub_processor_s
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import Box

ENDED = 100
GOAL = 1.5
ROUNDS = 8
# How long to keep measuring after a session, since the hub's periodic work is part of the session's cost.
AFTERWARDS_S = 1.0


def rows(box: Box) -> list[Row]:
    """Each repository has its own hub. They are measured alternately, so that the machine's load affects both alike."""
    with Box(box.home.parent / "new") as new:
        for account in (box, new):
            account.cwd = account.init()
            account.done("synapse-git", "install")
            _short_session_s(account, "warm up")
        for number in range(ENDED):
            _leave_a_file(box, number)
        beside_s = alone_s = 0.0
        for number in range(ROUNDS):
            beside_s += _short_session_s(box, f"task {number}")
            alone_s += _short_session_s(new, f"task {number}")
    what = f"the hub's processor time for a session that commits, beside {ENDED} ended ones; baseline: alone"
    return [Row(what, beside_s / ROUNDS * 1e3, alone_s / ROUNDS * 1e3, GOAL)]


def _leave_a_file(box: Box, number: int) -> None:
    agent = SimulatedAgent.started(box)
    agent.event("UserPromptSubmit", prompt=f"plan {number}")
    agent.write(f"plan-{number}.md")
    agent.event("Stop")
    agent.end_session()


def _short_session_s(box: Box, task: str) -> float:
    before_s = hub_processor_s(box)
    agent = SimulatedAgent.started(box)
    agent.event("UserPromptSubmit", prompt=task)
    agent.append("src/a.py", f"# {task}")
    agent.append("src/b.py", f"# {task}")
    agent.run("git commit -qam task")
    agent.event("Stop")
    agent.end_session()
    time.sleep(AFTERWARDS_S)
    return hub_processor_s(box) - before_s
