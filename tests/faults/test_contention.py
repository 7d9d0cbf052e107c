"""Processes compete for one agent name, while they disconnect, die and reconnect late.

Only one process may hold the name at a time, and only with the secret to which the name is bound.
"""

import itertools
import json
import os
import sqlite3
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from tests.faults import tree
from tests.faults.contender import NAME, TURN
from tests.faults.scale import long_only, times
from tests.faults.served import Served
from tests.faults.tree import Breakage, breakage

TTL_S = 0.4
_MOST_ROUNDS = 10
BRIEF = breakage(
    "a name is kept for a moment",
    ("synapse_git/base/constants.py", "DEFAULT_LEASE_OFFLINE_TTL = 3600.0", f"DEFAULT_LEASE_OFFLINE_TTL = {TTL_S}"),
)
ANYBODY = breakage(
    "whoever comes gets the name",
    (
        "hub/synapse_hub/core/name_ownership.py",
        "    if owner and (owner.secret_sha256, owner.principal) != (command.secret_sha256, command.principal):\n",
        "    if owner and not owner:\n",
    ),
    ("hub/synapse_hub/core/name_ownership.py", "    if command.agent not in names.live:\n", "    if command.agent:\n"),
)


def contend(hub: Served, root: Path, processes: int, seconds: float) -> list[str]:
    """Run rounds until the output has more than `processes / 2` lines, and return it. A busy machine needs several."""
    seeds = itertools.count()
    said: list[str] = []
    for _ in range(_MOST_ROUNDS):
        said += _round(hub, root, processes, seconds, seeds)
        if len(said) > processes / 2:
            return said
    pytest.fail(f"too few turns in {_MOST_ROUNDS} rounds: {said}")


def _round(hub: Served, root: Path, processes: int, seconds: float, seeds: Iterator[int]) -> list[str]:
    """Run the contenders for ``seconds`` and return their output. A contender that dies is replaced."""
    deadline = time.monotonic() + seconds
    env = os.environ | {"PYTHONPATH": tree.python_path(root)}

    def start() -> subprocess.Popen[str]:
        left = max(deadline - time.monotonic(), 0.1)
        words = [hub.path(), str(hub.state / "mark"), f"{left}", f"{next(seeds)}"]
        command = [sys.executable, "-m", "tests.faults.contender", *words]
        return subprocess.Popen(command, cwd=root, env=env, stdout=subprocess.PIPE, text=True)

    said: list[str] = []
    running = [start() for _ in range(processes)]
    while running:
        ended = running.pop(0)
        said += ended.communicate(timeout=seconds + 60)[0].splitlines()
        if ended.returncode and time.monotonic() < deadline:
            running.append(start())
    return said


def taken_early(hub: Served) -> Iterator[str]:
    """Report each time in the journal that the name was bound to a new secret while it was held or reserved."""
    owner, gone = "", -1e18
    with closing(sqlite3.connect(f"file:{hub.state / 'journal.db'}?mode=ro", uri=True)) as connection:
        for kind, body in connection.execute("SELECT kind, body FROM events ORDER BY seq"):
            event: dict[str, Any] = json.loads(body)
            if event.get("agent") != NAME:
                continue
            if kind == "name_bound":
                if event["secret_sha256"] != owner and event["at"] < gone + TTL_S:
                    yield f"taken {gone + TTL_S - event['at']} s early"
                owner, gone = event["secret_sha256"], 1e18
            elif kind == "name_disconnected":
                gone = event["at"]
            elif kind == "name_released":
                owner, gone = "", -1e18


@long_only
def test_only_one_process_holds_the_name_at_a_time(tmp_path: Path) -> None:
    """A process that disconnects can get the name back before any other can take it."""
    processes, seconds = times(6, 100), float(times(3, 60))
    with tree.copy(BRIEF) as root, Served(tmp_path, root) as hub:
        said = contend(hub, root, processes, seconds)
        assert set(said) == {TURN}, said
        assert list(taken_early(hub)) == []


@long_only
@pytest.mark.parametrize("broken", [ANYBODY], ids=lambda one: one.name)
def test_the_check_catches_a_hub_that_gives_the_name_to_anybody(tmp_path: Path, broken: Breakage) -> None:
    with tree.copy(BRIEF, broken) as root, Served(tmp_path, root) as hub:
        said = contend(hub, root, 5, 1.5)
        assert set(said) != {TURN} or list(taken_early(hub))
