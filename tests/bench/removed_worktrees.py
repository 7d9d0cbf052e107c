"""Measure `status`, an edit's hooks and the idle hub after many worktrees were used and removed.

The baseline is a new repository.
"""

import sys
import time
from functools import partial

from tests.bench.measure import Row, hub_processor_s, medians, process
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.box import PROGRAMS, Box

WORKTREES = 1000
GOAL = 1.1
ROUNDS = 40
# Longer than the hub stays alert after the last activity.
SETTLE_S = 70.0
IDLE_S = 120.0


def rows(box: Box) -> list[Row]:
    """Each repository has a hub of its own, and a waiting session with an uncommitted edit."""
    with Box(box.home.parent / "new") as new:
        boxes = {"used": box, "new": new}
        for one in boxes.values():
            one.cwd = one.init()
            one.done("synapse-git", "install")
            one.done("synapse-git", "agents", "install", "claude", "--user")
        for number in range(WORKTREES):
            _use_and_remove(box, number)
        sessions = {name: _waiting_session(one) for name, one in boxes.items()}
        time.sleep(SETTLE_S)
        idle = _idle_percent(boxes)
        commands = {
            name: process([PROGRAMS / "synapse-git", "status"], one.env, one.cwd) for name, one in boxes.items()
        }
        status = medians(commands, ROUNDS)
        edit = medians({name: partial(session.append, "src/a.py") for name, session in sessions.items()}, ROUNDS)
        for session in sessions.values():
            session.exit()
    after = f"after {WORKTREES:,} removed worktrees; baseline: a new repository"
    return [
        Row(f"`status` {after}", status["used"] * 1e3, status["new"] * 1e3, GOAL),
        Row("an edit's hooks, the same", edit["used"] * 1e3, edit["new"] * 1e3, GOAL),
        Row("the idle hub's share of a core, the same", idle["used"], idle["new"], GOAL, "%"),
    ]


def _use_and_remove(box: Box, number: int) -> None:
    """Add a worktree, let a session edit and commit in it, and remove it."""
    if not number % 100:
        print(f"  {number} of {WORKTREES} worktrees", file=sys.stderr)
    root = box.cwd.parent / f"task-{number}"
    box.done("git", "worktree", "add", "-q", "--detach", root)
    agent = SimulatedAgent.started(box, root)
    agent.event("UserPromptSubmit", prompt=f"task {number}")
    agent.append("src/b.py", f"task = {number}")
    agent.run("git commit -qam task")
    agent.event("Stop")
    agent.end_session()
    box.done("git", "worktree", "remove", root)


def _waiting_session(box: Box) -> SimulatedAgent:
    session = SimulatedAgent.started(box, route=OwnProcess, batches=False)
    session.event("UserPromptSubmit", prompt="today's task")
    session.append("src/a.py")
    session.event("Stop")
    return session


def _idle_percent(boxes: dict[str, Box]) -> dict[str, float]:
    before_s = {name: hub_processor_s(box) for name, box in boxes.items()}
    time.sleep(IDLE_S)
    return {name: (hub_processor_s(box) - before_s[name]) / IDLE_S * 100 for name, box in boxes.items()}
