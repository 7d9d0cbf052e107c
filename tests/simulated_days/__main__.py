"""Play days against Git. The exit status is 1 if a property is violated, and 130 after Ctrl-C."""

import argparse
import itertools
import multiprocessing
import random
import signal
import sys
import time
from collections.abc import Iterator
from multiprocessing.connection import Connection, wait
from pathlib import Path

from tests.simulated_days import programs, report
from tests.simulated_days.play import Outcome, play

_INTERRUPTED = 130


def main() -> int:
    given = _arguments()
    signal.signal(signal.SIGTERM, _interrupt)
    signal.signal(signal.SIGINT, _interrupt)
    outcomes = []
    try:
        with programs.installed(given.release) as directory:
            _play_all(given, directory, outcomes)
    except KeyboardInterrupt, EOFError:  # the signal may have reached only a day's process
        print(report.summary(outcomes))
        return _INTERRUPTED
    print(report.summary(outcomes))
    return int(any(outcome.findings for outcome in outcomes) or bool(report.mostly_refused(report.total(outcomes))))


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser("python -m tests.simulated_days", description=__doc__)
    parser.add_argument("seeds", nargs="*", type=_seed_range, metavar="SEED", help="such as 7, or 100-199")
    parser.add_argument("--minutes", type=float, help="start no day after this time; without SEED, draw new seeds")
    parser.add_argument("--jobs", type=int, default=1, help="how many days are played at once")
    parser.add_argument("--release", default="", metavar="COMMIT", help="play against this earlier release")
    parser.add_argument("--verbose", action="store_true", help="also print the scripts of days that pass")
    parser.add_argument("--basic", action="store_true", help="draw only the basic steps, as most fixed days do")
    given = parser.parse_args()
    if not given.seeds and not given.minutes:
        parser.error("give a SEED or --minutes")
    return given


def _seed_range(text: str) -> range:
    first, _, last = text.partition("-")
    return range(int(first), int(last or first) + 1)


def _seeds(given: argparse.Namespace) -> Iterator[int]:
    seeds = itertools.chain(*given.seeds) if given.seeds else itertools.count(random.randrange(10**9))
    if not given.minutes:
        return seeds
    deadline = time.monotonic() + 60 * given.minutes
    return itertools.takewhile(lambda _: time.monotonic() < deadline, seeds)


def _play_all(given: argparse.Namespace, directory: Path, outcomes: list[Outcome]) -> None:
    """Play each day in its own process, and append to ``outcomes``.

    After Ctrl-C, wait until each process has stopped its hubs.
    """
    seeds = _seeds(given)
    running: dict[Connection, multiprocessing.Process] = {}
    try:
        while True:
            for seed in itertools.islice(seeds, given.jobs - len(running)):
                ours, theirs = multiprocessing.Pipe(duplex=False)
                job = (seed, directory, given.basic, theirs)
                running[ours] = multiprocessing.get_context("fork").Process(target=_job, args=job)
                running[ours].start()
                theirs.close()
            if not running:
                return
            for pipe in wait(running):
                outcome = pipe.recv()
                running.pop(pipe).join()
                outcomes.append(outcome)
                is_shown = outcome.findings or given.verbose
                print(report.script(outcome) if is_shown else report.headline(outcome), flush=True)
    finally:
        for process in running.values():
            process.terminate()
        for process in running.values():
            process.join()


def _job(seed: int, directory: Path, basic: bool, pipe: Connection) -> None:
    try:
        pipe.send(play(seed, directory, basic=basic))
    except KeyboardInterrupt:
        sys.exit(_INTERRUPTED)


def _interrupt(*_: object) -> None:
    """Only the first signal counts, so that a second one cannot cut the cleanup short."""
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: None)
    raise KeyboardInterrupt


if __name__ == "__main__":
    sys.exit(main())
