"""Run many generated cases of partial commits. Count the wrong commits, and the cases that no order can commit."""

import argparse
import sys
import tempfile
from collections import Counter
from pathlib import Path

from tests.changes.commit.running import interpreters
from tests.changes.commit.running.cases import Case, FeatureCase, language_of
from tests.support.box import Box


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.changes.commit.running", description=__doc__)
    parser.add_argument("seeds", nargs="+", type=_seeds, help="a seed, or a range such as 0-999")
    parser.add_argument("--command", action="store_true", help="run the whole `commit` command, and not only its plan")
    parser.add_argument("--features", action="store_true", help="let the writers extend and correct the same lines")
    parser.add_argument("-v", "--verbose", action="store_true", help="show the changes, wrong commits and refusals")
    options = parser.parse_args()
    counts = Counter()
    with interpreters.started("py") as python, interpreters.started("js") as node:
        for seeds in options.seeds:
            for seed in seeds:
                counts.update(_play(seed, python if language_of(seed).extension == "py" else node, options))
    print(", ".join(f"{name}: {number}" for name, number in counts.items()))
    return 1 if counts["wrong commits"] else 0


def _seeds(word):
    first, _, last = word.partition("-")
    return range(int(first), int(last or first) + 1)


def _play(seed, run, options):
    with tempfile.TemporaryDirectory() as folder, Box(Path(folder)) as box:
        kind = FeatureCase if options.features else Case
        case = kind(box, seed, run, by_command=options.command)
        case.play()
    if options.verbose:
        print(*case.log, *case.refusals, sep="\n")
    kinds = "+".join(case.kinds)
    if case.faults:
        print(f"{seed} WRONG {kinds}: {case.faults[0]}", flush=True)
    elif case.dead_ends:
        print(f"{seed} dead end {kinds}: {case.dead_ends[0]}", flush=True)
    first_order = case.orders[0] if case.orders else ()
    joint_commits = sum(len(writers) > 1 for writers in first_order)
    if joint_commits:
        print(f"{seed} joint {kinds}: {case.refusals[0]}", flush=True)
    return {
        "cases": 1,
        "accepted commits": case.commit_count,
        "wrong commits": len(case.faults),
        "cases with a wrong commit": int(bool(case.faults)),
        "cases that no order commits": int(not case.orders),
        "dead ends": len(case.dead_ends),
        "commits in each case's first order": len(first_order),
        "joint commits among those": joint_commits,
    }


if __name__ == "__main__":
    sys.exit(main())
