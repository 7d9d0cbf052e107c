"""``synapse-git claim`` as a whole process, beside an interpreter that does nothing."""

from __future__ import annotations

import itertools
import sys

from tests.bench.measure import Row, medians, process
from tests.support.box import PROGRAMS, Box

ROUNDS = 40
LIBRARIES = "import gc, os; gc.disable(); import click, json, socket, subprocess; os._exit(0)"


def rows(box: Box) -> list[Row]:
    """A new claim on a free path, the hub running; and how much of that passes before any line of ours runs."""
    box.cwd = box.init("command")
    env = box.env | {"SYNAPSE_AGENT": "ana"}
    box.done("synapse-git", "claim", "-t", "warm", "warm", agent="ana")
    numbers = itertools.count()
    current = [0]

    def claim() -> None:
        current[0] = number = next(numbers)
        process([PROGRAMS / "synapse-git", "claim", "-t", f"t{number}", f"src/{number}"], env, box.cwd)()

    def settle() -> None:
        if current[0]:
            box.synapse("release", "-t", f"t{current[0]}", agent="ana")

    floor, libraries = (process([sys.executable, "-c", code], env, box.cwd) for code in ("pass", LIBRARIES))
    found = medians({"claim": claim, "floor": floor, "libraries": libraries}, ROUNDS, {"claim": settle})
    floor_ms = found["floor"] * 1e3
    return [
        Row("`synapse-git claim`, whole process", found["claim"] * 1e3, floor_ms),
        Row("of that: Python with click, json, socket, subprocess", found["libraries"] * 1e3, floor_ms),
    ]
