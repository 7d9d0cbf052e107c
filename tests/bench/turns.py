"""Measure the processor time of ``turns`` and ``diff --turn`` with 100,000 entries, against ``--version``."""

import resource
import statistics

from tests.bench.measure import Row, process
from tests.changes.recorded import numbered
from tests.history.grown import grow
from tests.history.in_process import store_of
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.box import PROGRAMS, Box

ENTRIES = 100_000
ROUNDS = 41
TURNS = 20
FILES_IN_A_TURN = 3
LINES = 300


def rows(box: Box) -> list[Row]:
    box.cwd = box.init()
    for number in range(TURNS):
        box.write(f"src/m{number}.py", numbered(LINES))
    box.done("sh", "-c", "git add . && git commit -qm modules")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    session = SimulatedAgent.started(box, route=OwnProcess, batches=False)
    try:
        _work(session)
    finally:
        session.exit()
    # These commands need no hub, and a running hub would thin out the history.
    box.stop_hub()
    with store_of(box.env, box.cwd) as store:
        grow(store, store.worktree(str(box.cwd)).id, ENTRIES, "src/busy.py")
    return _measure(box)


def _work(session: SimulatedAgent) -> None:
    """Each turn edits three files, and every fifth one commits."""
    for turn in range(1, TURNS + 1):
        session.event("UserPromptSubmit", prompt=f"Task {turn}")
        for number in range(turn, turn + FILES_IN_A_TURN):
            session.edit(f"src/m{number % TURNS}.py", f"line {10 * turn}\n", f"turn {turn}\nand more\n")
        if turn % 5 == 0:
            session.run("git commit -qam work")


def _measure(box: Box) -> list[Row]:
    listed = box.synapse("turns", "claude-1", "--json").json()["turns"]
    assert [len(turn["files"]) for turn in listed] == [FILES_IN_A_TURN] * TURNS, listed
    commands = {
        "start": ["--version"],
        f"`turns` of one agent, {TURNS} turns": ["turns", "claude-1"],
        "`turns` of all agents": ["turns"],
        "`turns` of an agent whose last prompt precedes them": ["turns", "earlier-0"],
        "`diff --turn`": ["diff", "claude-1", "--turn", "3"],
    }
    samples: dict[str, list[float]] = {what: [] for what in commands}
    for _ in range(ROUNDS):
        for what, words in commands.items():
            before_s = _children_s()
            process([PROGRAMS / "synapse-git", *words], box.env, box.cwd)()
            samples[what].append((_children_s() - before_s) * 1e3)
    with store_of(box.env, box.cwd) as store:
        assert len(store.entries()) >= ENTRIES, "the hub has thinned the history meanwhile"
    # Use means. A shared machine alternates between faster and slower phases, and a median would jump between them.
    start_ms = statistics.mean(samples.pop("start"))
    return [
        Row(f"{ENTRIES:,} entries: processor time of {what}; baseline: `--version`", statistics.mean(ms), start_ms)
        for what, ms in samples.items()
    ]


def _children_s() -> float:
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
