"""Compare the time of ``undo`` with that of ``status``, and measure its growth with ten times the hunks or turns."""

import os
from functools import partial

from tests.bench.measure import Row, medians, process
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.box import PROGRAMS

ROUNDS = int(os.environ.get("ROUNDS", "7"))
HUNKS = 100
TURNS = 20
BESIDE_STATUS = 1.5
TEN_TIMES = 12


class Worked:
    """A repository in which an agent has edited one file in ``turns`` turns.

    Each turn has changed ``hunks`` functions that no other turn changes, spread over the file.
    """

    def __init__(self, box, turns, hunks, *, commits):
        self.box = box
        self.root = box.init(f"{turns}-turns-{hunks}-hunks-{commits}")
        self.options = ["--committed"] if commits else []
        self.file = box.write("tasks.py", _source(turns, hunks, 0), cwd=self.root)
        box.done("sh", "-c", "git add . && git commit -qm tasks && synapse-git install", cwd=self.root)
        agent = SimulatedAgent.started(box, self.root, self.root.name, route=OwnProcess)
        try:
            for turn in range(1, turns + 1):
                agent.event("UserPromptSubmit", prompt=f"Task {turn}")
                agent.write("tasks.py", _source(turns, hunks, turn))
                if commits:
                    agent.run("git commit -qam work")
                agent.event("Stop")
        finally:
            agent.exit()
        self.name = agent.name
        self.text = self.file.read_text()

    def run(self, *words):
        process([PROGRAMS / "synapse-git", *words], self.box.env, self.root)()

    def undo(self, choice):
        self.run("undo", self.name, *choice.split(), *self.options)
        assert self.file.read_text() != self.text

    def redo(self):
        if self.file.read_text() != self.text:
            self.run("redo")
        assert self.file.read_text() == self.text


def rows(box):
    box.done("synapse-git", "agents", "install", "claude", "--user")
    found = []
    for kind, commits in (("uncommitted", False), ("committed", True)):
        worked = partial(Worked, box, commits=commits)
        found += _beside_status(kind, worked(5, 5))
        what = f"{kind}: 2 turns of {10 * HUNKS:,} hunks; baseline: of {HUNKS}"
        found += _growth(what, worked(2, 10 * HUNKS), worked(2, HUNKS), ["--last", "--turn 1"])
        what = f"{kind}: {10 * TURNS} turns; baseline: {TURNS}"
        found += _growth(what, worked(10 * TURNS, 1), worked(TURNS, 1), ["--step", "--turn 1", "--since 1"])
    return found


def _beside_status(kind, worked):
    choices = ("--step", "--last", "--turn 2")
    actions = {choice: partial(worked.undo, choice) for choice in choices}
    actions["status"] = partial(worked.run, "status")
    seconds = medians(actions, ROUNDS, before=dict.fromkeys(actions, worked.redo))
    for choice in choices:
        what = f"`undo {choice}`, {kind}: 5 turns of 5 hunks; baseline: `status`"
        yield Row(what, seconds[choice] * 1e3, seconds["status"] * 1e3, BESIDE_STATUS)


def _growth(what, large, small, choices):
    for choice in choices:
        actions = {"large": partial(large.undo, choice), "small": partial(small.undo, choice)}
        seconds = medians(actions, ROUNDS, before={"large": large.redo, "small": small.redo})
        yield Row(f"`undo {choice}`, {what}", seconds["large"] * 1e3, seconds["small"] * 1e3, TEN_TIMES)


def _source(turns, hunks, played):
    """The file after the first ``played`` turns."""
    functions = []
    for number in range(turns * hunks):
        field = "gross" if number % turns < played else "net"
        functions.append(f"def task{number}(order):\n    total = order.{field} * {number}\n    return total\n")
    return "\n\n".join(functions)
