"""Measure how soon the watcher reports an edit in a large tree, and the processor use of an idle hub.

The baseline for the delay is the watchfiles library alone.
"""

import itertools
import json
import os
import subprocess
import threading
import time

import psutil
from watchfiles._rust_notify import RustNotify

from tests.bench.measure import Row, medians
from tests.hub.watch.watching import is_live
from tests.support.box import PROGRAMS, Box
from tests.support.waiting import until

FILES = 50_000
ROUNDS = 11
# The watcher rests after each scan. Pause before each edit, so that only one edit is timed at a time.
REST_S = 0.5
# The goal is the baseline plus this margin. Outside tool calls, the hub waits 200 ms for a pause in the writes.
MARGIN_MS = 260.0
# The limit for the idle hub, as a share of one core.
IDLE_SHARE = 0.01
IDLE_S = 10.0


def rows(box: Box) -> list[Row]:
    """Time an edit of a claimed path by a program without hooks, until the hub's log reports it."""
    box.cwd = box.init("watch")
    _fill(box)
    box.done("synapse-git", "install")
    box.done("synapse-git", "claim", "-t", "t1", "src", agent="ana")
    box.done("synapse-git", "claim", "-t", "t2", "docs", agent="bo")
    until(lambda: is_live(box))
    command = [str(PROGRAMS / "synapse-git"), "log", "--json", "--follow", "--limit", "1"]
    with subprocess.Popen(command, cwd=box.cwd, env=box.env, stdout=subprocess.PIPE) as log:
        try:
            assert log.stdout and log.stdout.readline()  # it follows the log from now on
            found = _measured(box, log)
            time.sleep(3)  # until the search for conflicts has seen the last edit
            processes = [box.hub_pid()]
            before = _processor_s(processes)
            time.sleep(IDLE_S)
            idle = _processor_s(processes) - before
        finally:
            log.terminate()
    floor, told = found["floor"] * 1e3, found["verdict"] * 1e3
    return [
        Row(f"edit → verdict, {FILES:,} files; baseline: watchfiles alone", told, floor, (floor + MARGIN_MS) / floor),
        Row("processor that an idle hub uses, per second; limit", idle / IDLE_S * 1e3, IDLE_SHARE * 1e3, 1),
    ]


def _fill(box: Box) -> None:
    """Commit `FILES` files, and check them out."""
    files = "".join(f"M 100644 inline lib/{number % 500}/{number}\ndata 2\nx\n" for number in range(FILES))
    commit = f"commit refs/heads/main\ncommitter t <t@t> 1 +0000\ndata 4\nmany\nfrom refs/heads/main^0\n{files}\n"
    box.done("git", "fast-import", "--quiet", stdin=commit.encode())
    box.done("git", "reset", "-q", "--hard")


def _measured(box: Box, log: subprocess.Popen[bytes]) -> dict[str, float]:
    numbers = itertools.count()
    alone = RustNotify([str(box.cwd)], False, False, 0, True, True)
    waiting: list[threading.Thread] = []

    def prepare() -> None:
        time.sleep(REST_S)
        box.write(".git/next", f"{next(numbers)}\n")

    def edit() -> None:
        os.replace(box.cwd / ".git/next", box.cwd / f"src/{next(numbers)}.py")
        _until(log, "foreign_edit")

    def listen() -> None:
        time.sleep(0.2)
        alone.watch(50, 10, 1, None)
        waiting.append(threading.Thread(target=alone.watch, args=(50, 10, 30_000, None)))
        waiting[-1].start()
        time.sleep(0.1)

    def touch() -> None:
        box.write("lib/free", f"{next(numbers)}\n")
        waiting[-1].join()

    return medians({"verdict": edit, "floor": touch}, ROUNDS, {"verdict": prepare, "floor": listen})


def _until(log: subprocess.Popen[bytes], kind: str) -> None:
    assert log.stdout
    while json.loads(log.stdout.readline())["kind"] != kind:
        pass


def _processor_s(pids: list[int]) -> float:
    return sum(sum(psutil.Process(pid).cpu_times()[:2]) for pid in pids)
