"""A hub with many agents and claims, and a client that follows its overview as the live view does."""

import json
import threading
import time
from contextlib import contextmanager, suppress
from itertools import chain

from synapse_git.base.errors import HubUnreachable
from synapse_git.client import hub_client
from synapse_hub.core.commands import RegisterWorktree, TakeClaim
from tests.hub.services import running

AGENTS, CLAIMS, PATHS = 50, 100, 10
WORKTREES = 5
PAUSE_S = 0.5


def start_hub(box):
    """Start a hub in which 50 agents in 5 worktrees hold 100 claims, on 1,000 paths in all."""
    box.state.mkdir(parents=True, mode=0o700)
    with running(box.state, clock=None) as rig:
        rig.clock.at = time.time()
        for number in range(WORKTREES):
            rig.do(RegisterWorktree(worktree=f"wt:{number}", root=f"{box.cwd}/{number}", namespace="shop"))
        for number in range(CLAIMS):
            given = {"agent": f"claude-{number % AGENTS}", "worktree": f"wt:{number % WORKTREES}"}
            paths = tuple(f"src/part{number}/file{each}.py" for each in range(PATHS))
            rig.do(
                TakeClaim(**given, task_id=f"t{number}", namespace="shop", principal="uid:0", paths=paths, ttl_s=9000)
            )
    box.done("synapse-git", "hub", "start")


def follow(box):
    """Follow the overview in a thread, and return a dict that the thread fills.

    It maps the name of each `brief_claim` to the monotonic time at which the overview first showed it.
    """
    seen, is_open = {}, threading.Event()

    def read():
        with suppress(HubUnreachable):  # until it is stopped
            for event in hub_client.stream(box.env, "/v2/overview?follow=true"):
                is_open.set()
                agents = chain(*(one["agents"] for one in json.loads(event["data"])["view"]["worktrees"]))
                for task in chain(*(one["tasks"] for one in agents if one["name"] == "ana")):
                    seen.setdefault(task["task"], time.monotonic())

    threading.Thread(target=read, daemon=True).start()
    assert is_open.wait(30)
    time.sleep(PAUSE_S)  # as between two changes
    return seen


@contextmanager
def brief_claim(box, name):
    """Hold a claim during the block, and for `PAUSE_S` at least."""
    end = time.monotonic() + PAUSE_S
    task = {"agent": "ana", "namespace": "shop", "task_id": name}
    hub_client.command(box.env, "/v2/claim", task | {"worktree": "wt:0", "paths": [f"docs/{name}"]})
    yield
    time.sleep(max(0.0, end - time.monotonic()))
    hub_client.command(box.env, "/v2/release", task)
