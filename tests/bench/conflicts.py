"""Measure the speed of conflict prediction, and its accuracy on a repository's past merges.

For accuracy, run ``python -m tests.bench.conflicts REPOSITORY [MERGES]``. It repeats past merges with Git in a clone:
each merged branch, and then the branch that was merged next. The repository itself is not changed.
"""

import os
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import pairwise
from pathlib import Path

from synapse_git.merging.trials import search, sides
from synapse_git.merging.trials.sides import Side
from synapse_git.repo import checkout
from tests.bench.measure import Row, medians, process
from tests.support.box import Box

WORKTREES = 10
FILES = 1000
ROUNDS = 7


# ---- speed ----


def rows(box: Box) -> list[Row]:
    """Time a search of all worktrees, and a repeated search after one edit, against ``git status`` in each."""
    os.environ.update(box.env)
    box.cwd = box.init("conflicts")
    for number in range(FILES):
        box.write(f"lib/{number % 50}/{number}", "".join(f"{line}\n" for line in range(50)))
    box.done("git", "add", ".")
    box.done("git", "commit", "-qm", "files")
    roots = [str(box.cwd)]
    for number in range(1, WORKTREES):
        roots.append(f"{box.cwd}-{number}")
        box.done("git", "worktree", "add", "-q", "-b", f"b{number}", roots[-1])
        box.write(f"lib/{number // 2}/{number // 2}", f"{number}\n", cwd=Path(roots[-1]))
        box.done("git", "status", cwd=Path(roots[-1]))
    here = checkout.find(roots[0], os.environ)
    main = Side("main", commit=box.done("git", "rev-parse", "main").strip())
    looked = [sides.worktree(root) for root in roots]
    states = [process(["git", "--no-optional-locks", "status", "--porcelain"], box.env, Path(root)) for root in roots]

    def look() -> None:
        with ThreadPoolExecutor(8) as pool:
            search.find(here, main, [*pool.map(sides.worktree, roots)])

    def look_again() -> None:
        box.write("lib/1/1", f"{os.urandom(8).hex()}\n", cwd=Path(roots[3]))
        now = [*looked[:3], sides.worktree(roots[3]), *looked[4:]]
        search.find(here, main, now, lambda side: side.root == roots[3])

    found = medians({"all": look, "one": look_again, "status": lambda: [one() for one in states]}, ROUNDS)
    floor = found["status"] * 1e3
    return [
        Row(
            f"conflicts among {WORKTREES} worktrees of {FILES:,} files; baseline: `git status` in each",
            found["all"] * 1e3,
            floor,
            4,
        ),
        Row("the same after one edit", found["one"] * 1e3, floor, 2),
        _crowded(box, "apart", "at distant lines", lambda number: number * 3),
        _crowded(box, "together", "at one line", lambda _: 5),
    ]


def _crowded(box: Box, name: str, where: str, line_of: Callable[[int], int]) -> Row:
    """Time the `conflicts` command with 200 and with 20 branches that all change the same file."""
    commands = {}
    for count in (20, 200):
        root = box.init(f"{name}-{count}")
        lines = [f"line {number}\n" for number in range(1000)]
        box.write("crowded", "".join(lines), cwd=root)
        box.done("sh", "-ec", "git add .; git commit -qm crowded", cwd=root)
        for number in range(count):
            at = line_of(number)
            box.write("crowded", "".join([*lines[:at], f"branch {number}\n", *lines[at + 1 :]]), cwd=root)
            box.done("sh", "-ec", f"git switch -qc b{number}; git commit -qam b; git switch -q main", cwd=root)
        commands[str(count)] = partial(box.synapse, "conflicts", cwd=root)
    found = medians(commands, 3)
    what = f"`conflicts` with 200 branches that change one file {where}; baseline: with 20"
    return Row(what, found["200"] * 1e3, found["20"] * 1e3, 15)


# ---- accuracy ----


class Score:
    """Compares predicted conflicts with those that Git found, counted by merges and by files."""

    def __init__(self) -> None:
        self._counts = {"merges": [0, 0, 0], "files": [0, 0, 0]}

    def add(self, foretold: set[str], happened: set[str]) -> None:
        for what, a, b in (
            ("merges", {bool(foretold)} - {False}, {bool(happened)} - {False}),
            ("files", foretold, happened),
        ):
            for number, found in enumerate((a & b, a - b, b - a)):
                self._counts[what][number] += len(found)

    def __str__(self) -> str:
        told = []
        for what, (right, invented, missed) in self._counts.items():
            precision, recall = right / ((right + invented) or 1), right / ((right + missed) or 1)
            told.append(f"{right + missed} {what} in conflict, precision {precision:.3f}, recall {recall:.3f}")
        return "; ".join(told)


def replay(box: Box, repository: str, most: int) -> None:
    """Merge each branch into the main of its time, then the next branch into the result, and print the scores."""
    root = box.cwd / "replay"
    box.done("git", "clone", "-q", "--shared", "--no-checkout", repository, root)
    box.cwd = root
    os.environ.update(box.env)
    here = checkout.find(str(root), box.env)
    listed = box.done("git", "log", "--merges", "--max-parents=2", "--format=%P").split("\n")[:-1]
    merges = [(main, branch) for main, branch in map(str.split, listed)]
    chosen = [*pairwise(merges)][:: max(len(merges) // most, 1)][:most]
    with_main, with_each_other = Score(), Score()
    for (_, later), (main, branch) in chosen:
        found = search.find(here, Side("main", commit=main), [Side("a", commit=branch), Side("b", commit=later)])
        foretold = {one.ours.branch + one.theirs.branch: {file.path for file in one.files} for one in found.conflicts}
        alone = _merge(box, main, later)
        with_main.add(foretold.get("bmain", set()), alone)
        happened = _merge(box, main, branch)
        with_main.add(foretold.get("amain", set()), happened)
        if happened:
            # Somebody would have to resolve these conflicts before the next branch could be merged.
            continue
        box.done("git", "commit", "-q", "--allow-empty", "-m", "merged")
        with_each_other.add(foretold.get("ab", set()), _merge(box, "HEAD", later) - alone)
    print(f"{2 * len(chosen)} merges into main: {with_main}")
    print(f"pairs of branches: {with_each_other}")


def _merge(box: Box, main: str, branch: str) -> set[str]:
    """Merge ``branch`` into ``main``, leave the result checked out, and return the conflicted files."""
    box.done("git", "checkout", "-q", "--force", "--detach", main)
    if box.git("merge", "-q", "--no-ff", "--no-commit", branch).code == 0:
        return set()
    return set(box.done("git", "diff", "--name-only", "--diff-filter=U", "-z").split("\0")[:-1]) or {"?"}


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="bench-") as place, Box(Path(place)) as made:
        replay(made, os.path.abspath(sys.argv[1]), int(sys.argv[2]) if len(sys.argv) > 2 else 1000)
