"""Compare the hub's memory after a large undo with that of a fresh hub. The agent's session stays open."""

import time

import psutil

from synapse_git.history.storage import unrecorded_calls
from tests.bench.many_files import FILES, project
from tests.bench.measure import Row, process
from tests.history.in_process import store_of
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS
from tests.support.waiting import until

GOAL = 1.3
PATIENCE_S = 600
# A hub that has just restarted uses little memory until it has scanned the checkout again, so wait for that.
SETTLE_S = 20


def rows(box):
    root = project(box, "large", FILES)
    box.done("synapse-git", "install", cwd=root)
    agent = SimulatedAgent.started(box, root)
    agent.event("UserPromptSubmit", prompt="Use double quotes")
    agent.run("true")
    hub = psutil.Process(box.hub_pid())
    fresh_mb = _resident_mb(hub)

    agent.run("python3 quotes.py", check=False)
    with store_of(box.env, root) as store:
        until(lambda: not unrecorded_calls.pending_since(store), timeout_s=600)
    agent.event("Stop")
    process([PROGRAMS / "synapse-git", "undo"], box.env, root)()
    assert not box.done("git", "diff", "--name-only", cwd=root)
    undone_at = time.monotonic()
    yield Row(f"the hub after an undo of {FILES:,} files; baseline: fresh", _resident_mb(hub), fresh_mb, None, "MB")

    while _resident_mb(hub) > GOAL * fresh_mb and time.monotonic() < undone_at + PATIENCE_S - SETTLE_S:
        time.sleep(1)
    time.sleep(SETTLE_S)
    assert box.hub_pid() == hub.pid
    yield Row(f"the same {time.monotonic() - undone_at:.0f} s later", _resident_mb(hub), fresh_mb, GOAL, "MB")
    agent.exit()


def _resident_mb(hub):
    return hub.memory_info().rss / 1e6
