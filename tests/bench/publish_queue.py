"""Count how many test runs each commit needs when several simulated agents push to one branch.

    python -m tests.bench.publish_queue --agents 3 --seconds 20 --place worktrees

Each agent makes three commits. For each, it writes a file and runs the command line that a session's greeting
recommends, and repeats that line until it succeeds. The tests only sleep, so several of these benchmarks can run at
once.
"""

import argparse
import contextlib
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess, close_all
from tests.support.box import Box

COMMITS = 3
MAX_CALLS = 40
IN_CHECKOUT = (
    "git fetch -q && synapse-git land origin/main; "
    "synapse-git alone -- {tests} && synapse-git commit --if-tested -m work && git push"
)
IN_WORKTREE = "git fetch -q; {commit}synapse-git land {update} && {tests} && git push origin HEAD:main"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--agents", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=20, help="how long the tests take")
    parser.add_argument("--place", choices=("worktrees", "checkout"), default="worktrees")
    parser.add_argument("--pull", action="store_true", help="update worktrees by pull.rebase, not by land --rebase")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="bench-") as root, contextlib.chdir(root), Box(Path(root)) as box:
        _make_project(box, options)
        try:
            agents = [_start_agent(box, number, options) for number in range(options.agents)]
            began = time.monotonic()
            with ThreadPoolExecutor(len(agents)) as pool:
                runs = [*counts for counts in pool.map(partial(_work, options), agents)]
        finally:
            close_all()
        subjects = box.done("git", "-C", "../origin.git", "log", "--format=%s", "main").split()
    assert subjects.count("work") == len(runs), subjects
    print(
        f"{options.place}, {options.agents} agents, tests of {options.seconds:g} s: "
        f"{sum(runs)} runs for {len(runs)} commits, {sum(runs) / len(runs):.2f} for each, "
        f"{max(runs)} for the worst, in {time.monotonic() - began:.0f} s"
    )


def _make_project(box: Box, options: argparse.Namespace) -> None:
    del box.env["SYNAPSE_TEST_COMMIT_WAIT_S"]
    box.env["TMPDIR"] = str(box.home)
    box.done("git", "clone", "-q", "--bare", box.init("start"), "origin.git")
    box.done("git", "clone", "-q", "origin.git", "clone")
    box.cwd /= "clone"
    if options.pull:
        box.done("git", "config", "pull.rebase", "true")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")


def _start_agent(box: Box, number: int, options: argparse.Namespace) -> SimulatedAgent:
    root = box.cwd
    if options.place == "worktrees":
        root = box.cwd.parent / f"work-{number}"
        tracking = "--track" if options.pull else "--no-track"
        box.done("git", "worktree", "add", "-q", tracking, "-b", root.name, root, "origin/main")
    return SimulatedAgent.started(box, root, route=OwnProcess)


def _work(options: argparse.Namespace, agent: SimulatedAgent) -> list[int]:
    """Make the commits, and return how many test runs each has needed."""
    runs = []
    for number in range(COMMITS):
        name = f"{agent.session}-{number}"
        counter = agent.box.write(f"{name}.runs", "", cwd=agent.box.home)
        script = agent.box.write(f"{name}.sh", f"echo >>{counter}; sleep {options.seconds}\n", cwd=agent.box.home)
        agent.event("UserPromptSubmit", prompt="add a file, test it, and push it to main")
        agent.write(f"{name}.txt")
        _publish(options, agent, f"sh {script}")
        agent.event("Stop")
        runs.append(len(counter.read_text()))
    return runs


def _publish(options: argparse.Namespace, agent: SimulatedAgent, tests: str) -> None:
    line = IN_WORKTREE if options.place == "worktrees" else IN_CHECKOUT
    update = "origin/main" if options.pull else "--rebase origin/main"
    commit = "git add -A && git commit -m work && "
    for _ in range(MAX_CALLS):
        outcome = agent.run(line.format(commit=commit, update=update, tests=tests), check=False)
        assert not outcome.refusal and not outcome.question, outcome.text
        if not outcome.status:
            return
        commit = ""
    raise AssertionError(f"{agent.name} cannot push:\n{outcome.text}")


if __name__ == "__main__":
    main()
