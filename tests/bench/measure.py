"""Timing and reporting for the benchmarks.

The actions that are compared run alternately, so that a burst of load on the machine affects all of them alike.
"""

import gc
import os
import shutil
import statistics
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import psutil

from tests.support.box import Box

Action = Callable[[], object]
Clock = Callable[[], float]


class Row(NamedTuple):
    """One line of the report: a measured ``value`` and its baseline, ``floor``.

    ``goal`` is the highest acceptable ``value / floor``, or the lowest if ``at_least`` is true.
    """

    what: str
    value: float
    floor: float
    goal: float | None = None
    unit: str = "ms"
    at_least: bool = False

    @property
    def ratio(self) -> float:
        return self.value / self.floor if self.floor else float("inf")

    @property
    def met(self) -> bool:
        if self.goal is None:
            return True
        return self.ratio >= self.goal if self.at_least else self.ratio <= self.goal


class Stopwatch:
    """A clock that runs only during the actions that it has wrapped."""

    def __init__(self) -> None:
        self._seconds = 0.0

    def __call__(self) -> float:
        return self._seconds

    def timing(self, action: Action) -> Action:
        def run() -> None:
            start = time.perf_counter()
            action()
            self._seconds += time.perf_counter() - start

        return run


def medians(
    actions: Mapping[str, Action],
    rounds: int,
    before: Mapping[str, Action] | None = None,
    clock: Clock = time.perf_counter,
) -> dict[str, float]:
    """Run the actions with `turns`, and return the median seconds of each."""
    return {name: statistics.median(seconds) for name, seconds in turns(actions, rounds, before, clock).items()}


def turns(
    actions: Mapping[str, Action],
    rounds: int,
    before: Mapping[str, Action] | None = None,
    clock: Clock = time.perf_counter,
) -> dict[str, list[float]]:
    """Run each action ``rounds`` times after one warm-up round, and return the seconds of each run.

    ``before`` maps an action's name to a preparation that is not timed. The order of the actions rotates with every
    round, to even out the benefit of what the previous action left in a cache.
    """
    taken: dict[str, list[float]] = {name: [] for name in actions}
    names = list(actions)
    gc.disable()
    try:
        for turn in range(rounds + 1):
            for name in names[turn % len(names) :] + names[: turn % len(names)]:
                if before and name in before:
                    before[name]()
                start = clock()
                actions[name]()
                if turn:  # the first round warms up
                    taken[name].append(clock() - start)
    finally:
        gc.enable()
    return taken


def process(argv: Sequence[str | Path], env: Mapping[str, str], cwd: Path, *, stdin: Path | str = os.devnull) -> Action:
    """Return an action that runs a program to completion, and raises if its exit status is not 0."""

    quiet = [(os.POSIX_SPAWN_OPEN, stream, os.devnull, os.O_RDWR, 0) for stream in (1, 2)]
    quiet.append((os.POSIX_SPAWN_OPEN, 0, str(stdin), os.O_RDONLY, 0))
    words = [str(word) for word in argv]
    # `posix_spawnp` would search this process's PATH, and so find one program for the boxes of two releases.
    program = shutil.which(words[0], path=env["PATH"]) or words[0]

    def run() -> None:
        # `subprocess` is not used, because its overhead would be added to both sides of every ratio.
        os.chdir(cwd)
        child = os.posix_spawn(program, words, env, file_actions=quiet)
        if status := os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]):
            raise RuntimeError(f"{words} ended with {status} in {cwd}")

    return run


def hub_processor_s(box: Box) -> float:
    """The processor time so far of the hub and of all that it has started."""
    hub = psutil.Process(int((box.state / "pipes/pid").read_text()))
    spent_s = 0.0
    for member in (hub, *hub.children(recursive=True)):
        with suppress(psutil.Error):
            spent_s += sum(member.cpu_times()[:4])
    return spent_s


def report(rows: Sequence[Row]) -> str:
    """The rows as a Markdown table."""
    lines = ["| what | measured | baseline | ratio | goal | met |", "|---|---|---|---|---|---|"]
    for row in rows:
        sign = "≥" if row.at_least else "≤"
        met = "yes" if row.met else "**no**"
        figures = f"{figure(row.value)} {row.unit} | {figure(row.floor)} {row.unit} | {row.ratio:.2f}"
        verdict = "none |" if row.goal is None else f"{sign} {row.goal:g} | {met}"
        lines.append(f"| {row.what} | {figures} | {verdict} |")
    return "\n".join(lines)


def figure(value: float) -> str:
    """Format a number without an exponent: as a whole number from 100 up, and otherwise to three significant digits."""
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"
