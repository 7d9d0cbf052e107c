"""Measure commands as whole processes, including their start.

The baseline for `claim` is starting Python. For most other commands it is `--version`.
"""

import itertools
import os
import subprocess
import sys
from unittest import mock

import psutil

import synapse_git
from synapse_git.cli.app import COMPLETE
from tests.bench.large import _children_s
from tests.bench.measure import Action, Row, medians, process
from tests.cli.waiting_claims import until_queued
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS, Box
from tests.support.git_calls import git_calls

ROUNDS = 40
LIBRARIES = "import gc, os; gc.disable(); import click, json, socket, subprocess; os._exit(0)"


def rows(box: Box) -> list[Row]:
    return [*_listing(box), *_status(box), *_claim(box), *_run(box)]


def _command(box: Box, *words: str) -> Action:
    return process([PROGRAMS / "synapse-git", *words], box.env, box.cwd)


def _beside_version(box: Box, actions: dict[str, Action], goal: float) -> list[Row]:
    """Compare each action's processor time with that of `--version`. Git's time is included, the hub's is not."""
    spent_s = medians({**actions, "version": _command(box, "--version")}, ROUNDS, clock=_children_s)
    floor_ms = spent_s.pop("version") * 1e3
    found = []
    for what, seconds in spent_s.items():
        found.append(Row(f"{what}, processor time; baseline: `--version`", seconds * 1e3, floor_ms, goal))
    return found


def _listing(box: Box) -> list[Row]:
    completing = {COMPLETE: "zsh_complete", "COMP_WORDS": "synapse-git ", "COMP_CWORD": "1"}
    actions = {
        "`--help`": _command(box, "--help"),
        "a mistyped command": lambda: box.run(PROGRAMS / "synapse-git", "stauts"),
        "completing a command's name": process([PROGRAMS / "synapse-git"], box.env | completing, box.cwd),
    }
    return _beside_version(box, actions, 1.3)


def _status(box: Box) -> list[Row]:
    """Measure `status` in a guarded clone with three files, before and after the clone has an edit history."""
    outside = box.cwd
    box.done("git", "clone", "-q", box.init("origin"), "tiny")
    box.cwd = outside / "tiny"
    box.done("synapse-git", "agents", "install", "claude", "--user")
    box.done("synapse-git", "install")
    status = _command(box, "status")
    found = _beside_version(box, {"`status` in a tiny repository": status, "no arguments": _command(box)}, 2.0)
    agent = SimulatedAgent.started(box)
    agent.append("src/a.py")
    found += _beside_version(box, {"`status` with an agent's edit": status}, 2.0)
    found.append(Row("Git processes of that `status`", len(git_calls(box, "status")), 1, 8, unit="calls"))
    agent.end_session()
    box.cwd = outside
    return found


def _claim(box: Box) -> list[Row]:
    """Measure a claim of a free path while the hub runs, and the part of it that only loads Python and libraries."""
    box.cwd = box.init("command")
    env = box.env | {"SYNAPSE_AGENT": "ana"}
    box.done("synapse-git", "claim", "-t", "warm", "warm", agent="ana")
    numbers = itertools.count()
    current = [0]

    def claim() -> None:
        current[0] = number = next(numbers)
        process([PROGRAMS / "synapse-git", "claim", "-t", f"t{number}", f"src/{number}"], env, box.cwd)()

    def release_previous() -> None:
        if current[0]:
            box.synapse("release", "-t", f"t{current[0]}", agent="ana")

    floor, libraries = (process([sys.executable, "-c", code], env, box.cwd) for code in ("pass", LIBRARIES))
    found = medians({"claim": claim, "floor": floor, "libraries": libraries}, ROUNDS, {"claim": release_previous})
    floor_ms = found["floor"] * 1e3
    return [
        Row("`synapse-git claim`, whole process", found["claim"] * 1e3, floor_ms),
        Row("of that: Python with click, json, socket, subprocess", found["libraries"] * 1e3, floor_ms),
    ]


def _run(box: Box) -> list[Row]:
    """Compare `run` and ``with synapse_git.claim(…)`` with the `claim` and `release` commands that they replace."""
    box.cwd = box.init("run")
    claim, release = _command(box, "claim", "-t", "job", "src"), _command(box, "release", "-t", "job")

    def by_hand() -> None:
        claim()
        release()

    def in_python() -> None:
        with mock.patch.dict(os.environ, box.env, clear=True), synapse_git.claim("src", cwd=box.cwd):
            pass

    spent_s = medians({"hand": by_hand, "run": _command(box, "run", "src", "--", "true"), "python": in_python}, ROUNDS)
    floor_ms = spent_s["hand"] * 1e3
    return [
        Row("`run PATH -- true`; baseline: `claim` and `release`", spent_s["run"] * 1e3, floor_ms, 1.0),
        Row("an empty `with synapse_git.claim(PATH)`; the same baseline", spent_s["python"] * 1e3, floor_ms, 1.2),
        Row("memory of a waiting `run`; baseline: the goal", _waiting_run_mb(box), 40, 1.0, unit="MB"),
    ]


def _waiting_run_mb(box: Box) -> float:
    """Return the resident memory of a waiting `run`, plus the unshared memory of its forked supervisor."""
    box.done("synapse-git", "claim", "src", agent="ana")
    line = [PROGRAMS / "synapse-git", "run", "src", "--", "true"]
    with psutil.Popen(line, cwd=box.cwd, env=box.env, stderr=subprocess.DEVNULL) as run:
        try:
            until_queued(box)
            (supervisor,) = run.children()
            return (run.memory_info().rss + supervisor.memory_full_info().uss) / 1e6
        finally:
            run.terminate()
