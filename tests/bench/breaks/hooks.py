"""Time the hooks of an edit among five worktrees: ``python -m tests.bench.breaks.hooks REPOSITORY FILE``.

Each of the four other worktrees has the project's last 25, 50, 75 or 100 commits reverted, as uncommitted work. So they
remove real definitions, and add real uses. The agent's edit rewrites a call at the end of FILE, which is Python.
"""

import itertools
import os
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from tests.bench.measure import medians
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import Box

ROUNDS = 60
REVERTED = (25, 50, 75, 100)
PAUSE_S = 0.5


def editing(box, repository, path, reverted):
    box.done("git", "clone", "-q", "--shared", "--single-branch", repository, "project")
    box.cwd /= "project"
    box.done("git", "switch", "-qc", "own")
    for count in reverted:
        box.done("git", "worktree", "add", "-q", f"../other{count}")
        box.done("git", "restore", f"--source=HEAD~{count}", ".", cwd=box.cwd.parent / f"other{count}")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    agent = SimulatedAgent.started(box, route=InstalledHooks)
    agent.run(f"echo 'print(os.path.join(name, 0))' >>{path}")
    numbers = itertools.count()

    def edit():
        number = next(numbers)
        agent.edit(path, f"join(name, {number}))", f"join(name, {number + 1}))")

    return edit


def main(repository, path):
    with ExitStack() as stack:
        edits = {}
        for name, reverted in (("alone", ()), ("among five", REVERTED)):
            place = stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-"))
            edits[name] = editing(stack.enter_context(Box(Path(place))), repository, path, reverted)
        time.sleep(20)  # the first survey parses what the other worktrees have changed
        taken = medians(edits, ROUNDS, dict.fromkeys(edits, lambda: time.sleep(PAUSE_S)))
    alone, among = taken.values()
    print(f"alone {alone * 1e3:.1f} ms, among five worktrees {among * 1e3:.1f} ms, ratio {among / alone:.2f}")


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]), sys.argv[2])
