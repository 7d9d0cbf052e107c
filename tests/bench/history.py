"""Compare the processor time of tool calls and commands with 100,000 history entries and with none."""

import resource
import statistics
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from tests.bench.measure import Row, hub_processor_s
from tests.history.grown import grow
from tests.history.in_process import store_of
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.box import PROGRAMS, Box

ENTRIES = 100_000
GOAL = 1.2
ROUNDS = 5
# Processor time is counted in steps of 10 ms, so each sample has many calls.
CALLS = 30
COMMANDS = 3
# Longer than the hub takes to publish what it has recorded.
_SETTLE_S = 0.5


class _Account:
    """A user with one repository and one session. The hub is restarted before it can thin out the history."""

    def __init__(self, box: Box, entries: int) -> None:
        self.box = box
        box.cwd = box.init()
        box.done("synapse-git", "install")
        box.done("synapse-git", "agents", "install", "claude", "--user")
        self.session = SimulatedAgent.started(box, route=OwnProcess, batches=False)
        self.session.append("src/a.py")
        self.name = box.synapse("status", "--json").json()["claims"][0]["owner"]
        box.stop_hub()
        with store_of(box.env, box.cwd) as store:
            grow(store, store.worktree(str(box.cwd)).id, entries, "src/a.py")

    def restart(self) -> None:
        self.box.stop_hub()
        self.edit()
        self.session.run("true")
        time.sleep(_SETTLE_S)

    def edit(self) -> None:
        self.session.append("src/a.py", f"line {time.time_ns()}")

    def calls(self) -> float:
        """Return the hub's processor seconds for one edit and one shell command."""
        before_s = hub_processor_s(self.box)
        for _ in range(CALLS):
            self.edit()
            self.session.run("true")
        time.sleep(_SETTLE_S)
        return (hub_processor_s(self.box) - before_s) / CALLS

    def command(self, *arguments: str) -> float:
        """Return the processor seconds of the command and the hub together, when the command follows an edit."""
        spent_s = 0.0
        for _ in range(COMMANDS):
            self.edit()
            before_s = hub_processor_s(self.box) + _children_s()
            self.box.done(PROGRAMS / "synapse-git", *arguments)
            spent_s += hub_processor_s(self.box) + _children_s() - before_s
        return spent_s / COMMANDS


_MEASURED: dict[str, Callable[[_Account], float]] = {
    "the hub for an edit and a command": _Account.calls,
    "`status`": lambda account: account.command("status"),
    "`diff`": lambda account: account.command("diff"),
    "`undo`": lambda account: account.command("undo", account.name),
    "`commit`": lambda account: account.command("commit", "--of", account.name, "-m", "change"),
}


def rows(box: Box) -> list[Row]:
    """Measure the account with the large history and the one without it alternately."""
    samples: dict[str, tuple[list[float], list[float]]] = {what: ([], []) for what in _MEASURED}
    with ExitStack() as stack:
        accounts = [_account(stack, box.cwd / f"entries-{entries}", entries) for entries in (ENTRIES, 0)]
        for _ in range(ROUNDS):
            for side, account in enumerate(accounts):
                account.restart()
                for what, measure in _MEASURED.items():
                    samples[what][side].append(measure(account) * 1e3)
                account.box.stop_hub()
    return [
        Row(f"processor time of {what}, {ENTRIES:,} entries; baseline: none", *map(statistics.median, sides), GOAL)
        for what, sides in samples.items()
    ]


def _account(stack: ExitStack, root: Path, entries: int) -> _Account:
    account = _Account(stack.enter_context(Box(root)), entries)
    stack.callback(account.session.exit)
    return account


def _children_s() -> float:
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
