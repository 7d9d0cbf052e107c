"""Measure the hub's resource use with 0, 10 and 100 worktrees that nobody has used for weeks. Linux only."""

import time
from collections import Counter
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from pathlib import Path

import psutil

from synapse_git.history.storage import worktree_tips
from tests.bench.measure import Row, hub_processor_s
from tests.history.in_process import store_of
from tests.simulated_agent.agent import SimulatedAgent
from tests.support import forgotten_worktrees
from tests.support.box import Box
from tests.support.waiting import until

COUNTS = (0, 10, 100)
FOLDERS = 20
COMMAND_GOAL = 1.2
START_GOAL = 2.0
STARTS = 3
ROUNDS = 10
COMMANDS_PER_ROUND = 10
# Longer than the hub stays alert after the last activity.
SETTLE_S = 70.0
IDLE_S = 30.0

Figures = Mapping[int, float]


def rows(box: Box) -> list[Row]:
    """Each count has its own hub. They are measured alternately, so that the machine's load affects all alike."""
    with ExitStack() as stack:
        boxes = {count: stack.enter_context(Box(box.home.parent / str(count))) for count in COUNTS}
        for count, account in boxes.items():
            _create_project(account, count)
        start_ms, inspection_ms, sessions = _starts(boxes)
        command_ms = _commands(boxes, sessions)
        time.sleep(SETTLE_S)
        wake_ups = _idle_wake_ups(boxes)
        return [
            *_compared("the hub's processor time for a shell command", command_ms, "ms", COMMAND_GOAL),
            *_compared("the same for a session's start and first command", start_ms, "ms", START_GOAL),
            *_compared("the same until all worktrees are inspected", inspection_ms, "ms"),
            *_compared("the idle hub's threads", _each(boxes, _threads), "", 1.0),
            *_compared("its inotify watches", _each(boxes, _watches), ""),
            *_compared("its wake-ups", wake_ups, "a second"),
            *_compared("its memory", _each(boxes, lambda account: _hub(account).memory_info().rss / 1e6), "MB"),
            *_compared("the lines of `status`", _each(boxes, _status_lines), ""),
        ]


def _compared(what: str, figures: Figures, unit: str, goal: float | None = None) -> list[Row]:
    compared = []
    for count in COUNTS[1:]:
        label = f"{what}, beside {count} forgotten worktrees; baseline: none"
        compared.append(Row(label, figures[count], figures[0], goal, unit))
    return compared


def _each(boxes: Mapping[int, Box], measure: Callable[[Box], float]) -> Figures:
    return {count: measure(box) for count, box in boxes.items()}


def _create_project(box: Box, worktrees: int) -> None:
    box.cwd = box.init()
    for number in range(10 * FOLDERS):
        box.write(f"src/part_{number % FOLDERS}/module_{number}.py", f"value = {number}\n")
    box.write(".gitignore", ".claude/\n*.log\n")
    box.done("sh", "-c", "git add . && git commit -qm project")
    for number in range(worktrees):
        forgotten_worktrees.add(box, f".claude/worktrees/task-{number}")
    box.done("synapse-git", "install")


def _starts(boxes: Mapping[int, Box]) -> tuple[Figures, Figures, dict[int, SimulatedAgent]]:
    """Measure the start of a session in a restarted hub.

    Return three mappings by worktree count: the hub's processor time in ms until the first command has run, the same
    until all worktrees are inspected, and the last session, which is still running.
    """
    start_ms, inspection_ms = Counter[int](), Counter[int]()
    sessions = {}
    for _ in range(STARTS):
        for count, box in boxes.items():
            if count in sessions:
                sessions[count].end_session()
            box.stop_hub()
            box.done("synapse-git", "hub", "start")
            began, before_s = time.time(), hub_processor_s(box)
            sessions[count] = SimulatedAgent.started(box)
            sessions[count].event("UserPromptSubmit", prompt="run the tests")
            sessions[count].run("echo passed >test.log")
            start_ms[count] += round((hub_processor_s(box) - before_s) * 1e3 / STARTS)
            _wait_for_inspections(box, count, began)
            inspection_ms[count] += round((hub_processor_s(box) - before_s) * 1e3 / STARTS)
    return start_ms, inspection_ms, sessions


def _wait_for_inspections(box: Box, count: int, since: float) -> None:
    with store_of(box.env, box.cwd) as store:

        def are_inspected() -> bool:
            time.sleep(0.2)
            recorded = [worktree for worktree in store.worktrees() if worktree.synced_at > since]
            return len(recorded) > count and len(worktree_tips.present(store)) == count

        until(are_inspected, 300.0)


def _commands(boxes: Mapping[int, Box], sessions: Mapping[int, SimulatedAgent]) -> Figures:
    """Return the hub's processor time in ms for a command that may write anywhere, with its background work."""
    for box in boxes.values():
        box.write("check", "echo passed >>test.log\n", cwd=box.home)
    before_s = _each(boxes, hub_processor_s)
    for _ in range(ROUNDS):
        for session in sessions.values():
            for _ in range(COMMANDS_PER_ROUND):
                session.run("sh ~/check")
    after_s = _each(boxes, hub_processor_s)
    return {count: (after_s[count] - before_s[count]) * 1e3 / (ROUNDS * COMMANDS_PER_ROUND) for count in boxes}


def _idle_wake_ups(boxes: Mapping[int, Box]) -> Figures:
    """Voluntary context switches a second. Threads that end meanwhile are not counted."""
    before = _each(boxes, _switches)
    time.sleep(IDLE_S)
    after = _each(boxes, _switches)
    return {count: (after[count] - before[count]) / IDLE_S for count in boxes}


def _hub(box: Box) -> psutil.Process:
    return psutil.Process(box.hub_pid())


def _threads(box: Box) -> int:
    """The fewest of several samples, since housekeeping runs in short-lived threads."""
    hub, samples = _hub(box), []
    for _ in range(10):
        samples.append(hub.num_threads())
        time.sleep(0.1)
    return min(samples)


def _switches(box: Box) -> int:
    switches = 0
    for thread in _hub(box).threads():
        with suppress(psutil.Error):
            switches += psutil.Process(thread.id).num_ctx_switches().voluntary
    return switches


def _watches(box: Box) -> int:
    watches = 0
    for descriptor in Path(f"/proc/{box.hub_pid()}/fdinfo").iterdir():
        with suppress(OSError):
            watches += descriptor.read_text().count("inotify wd:")
    return watches


def _status_lines(box: Box) -> int:
    return len(box.done("synapse-git", "status").splitlines())
