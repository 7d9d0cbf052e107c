"""Compare ``claim``, ``status`` and an edit's hooks with those of the last release.

The two programs run alternately, each with its own hub and repository.
"""

import itertools
from collections.abc import Iterator
from contextlib import contextmanager

from tests.bench.measure import Action, Row, medians, process
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import Box
from tests.support.releases import RELEASES, Installation

ROUNDS = 60


@contextmanager
def both_releases(box: Box) -> Iterator[Box]:
    """Give ``box`` this checkout's program, and yield a box with the last release."""
    # Both are installed in the same way, so that they start equally fast.
    old_program, new_program = (Installation(box.home / name, RELEASES[-1]) for name in ("old", "new"))
    new_program.upgrade()
    (box.home / "box").mkdir()
    with Box(box.home / "box") as old_box:
        old_program.activate(old_box)
        new_program.activate(box)
        yield old_box


def _actions(box: Box) -> dict[str, Action]:
    root = box.cwd = box.init()
    box.write("edited.py", "value = 0\n")
    box.done("sh", "-c", "git add . && git commit -qm base && synapse-git install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    agent, values = SimulatedAgent.started(box, route=InstalledHooks), itertools.count()

    def edit() -> None:
        value = next(values)
        agent.edit("edited.py", f"= {value}\n", f"= {value + 1}\n")

    return {
        "an edit's hooks": edit,
        "`claim`": process(["synapse-git", "claim", "-t", "docs", "docs"], box.env, root),
        "`status`": process(["synapse-git", "status"], box.env, root),
    }


def rows(box: Box) -> list[Row]:
    measured = []
    with both_releases(box) as old_box:
        old, new = _actions(old_box), _actions(box)
        for what in new:
            seconds = medians({"old": old[what], "new": new[what]}, ROUNDS)
            measured.append(Row(f"{what}; baseline: the last release", seconds["new"] * 1e3, seconds["old"] * 1e3, 1.0))
    return measured
