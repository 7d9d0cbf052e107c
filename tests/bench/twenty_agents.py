"""Do claims slow down many agents? Scripted ones, without anything, with a worktree each, with claims, and sharing all.

``python -m tests.bench.twenty_agents [REPOSITORY]`` prints a table; `docs/performance.md` says what it means. Tasks
change what commits of that repository changed, in the same lines, so that some files are wanted by everybody.
"""

from __future__ import annotations

import argparse
import random
import re
import shlex
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import TypeVar

from tests.box import Box, Result
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks

TEAMS = (20, 5, 3)
# Smaller teams leave the processor idle, so all ways run at once.
MOST_AT_ONCE = 20
HOUR = 60.0
# So long is a minute of theirs. Git and the guard work in real time, so that each costs them more here than in earnest.
MINUTE_S = 2.0
MOST_FILES = 6
# With so many tasks that wait for a file, an agent begins no new one.
MOST_OPEN = 3
# Minutes that an agent thinks about an edit, tests, looks at a file again, and merges one.
THINK, TEST, LOOK_AGAIN, MERGE = (1.0, 4.0), 1.0, 1.0, 3.0
# One edit in ten leads nowhere, is taken back and made anew.
TAKEN_BACK = 0.1
ROWS = (
    "tasks finished",
    "commits with others' work in them",
    "edits that others threw away",
    "edits refused, and made later",
    "files with merge conflicts",
    "minutes lost with these",
)

T = TypeVar("T")
Task = dict[str, int]
"""In which line of which files something is to be changed."""


class Over(Exception):
    """The hour is."""


def tasks(repository: str) -> list[Task]:
    """What the latest commits changed, in random order."""
    log = ["git", "-C", repository, "log", "-p", "-U0", "--no-merges", "--diff-filter=M", "-n400", "--format=%x00"]
    commits = subprocess.check_output(log).decode(errors="replace").split("\0")
    changes = [re.findall(r"^\+\+\+ b/(.+)\n@@ -(\d+)", commit, re.M) for commit in commits]
    found = [{path: int(line) for path, line in one if Path(repository, path).is_file()} for one in changes]
    found = [one for one in found if 0 < len(one) <= MOST_FILES]
    random.Random(1).shuffle(found)
    return found


class Team:
    """Agents at work in one way. Here: all in one checkout, and nobody looks after them."""

    name = "without anything"
    main = "HEAD"

    def __init__(self, box: Box, repository: str, agents: int) -> None:
        self.box = box
        self.agents = agents
        self.root = box.cwd / "project"
        box.done("git", "clone", "-q", "--no-hardlinks", repository, self.root)
        self.counts = Counter[str]()
        self._todo = [dict(task) for _ in range(10) for task in tasks(repository)]
        self._thought = set[tuple[str, str]]()
        self._finished: list[list[str]] = []
        self._end = 0.0

    def run(self) -> None:
        self._end = time.monotonic() + HOUR * MINUTE_S
        threads = [threading.Thread(target=self._work, args=(number,)) for number in range(self.agents)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        there = {*self.box.git("grep", "# task", self.main, cwd=self.root).out.splitlines()}
        self.counts["tasks finished"] = sum(there >= {*edits} for edits in self._finished)
        log = self.box.git("log", "-p", "-U0", "--grep=^# task", "--format=%x00%s", self.main, cwd=self.root).out
        for commit in log.split("\0")[1:]:
            added = {*re.findall(r"^\+(# task .*)", commit, re.M)}
            self.counts["commits with others' work in them"] += bool(added - {commit.partition("\n")[0]})

    def _work(self, number: int) -> None:
        """Task after task. Files that somebody else works on are left for later."""
        dice, begun, left, edits = random.Random(number), 0, dict[str, Task](), dict[str, list[str]]()
        with suppress(Over):
            while True:
                if len(left) < MOST_OPEN:
                    begun += 1
                    left[f"# task {number}.{begun}."] = self._todo.pop()
                for mark, task in list(left.items()):
                    edits[mark] = edits.get(mark, [f"{self.main}:{path}:{mark}" for path in task])
                    self._go_on(number, mark, task, dice)
                    if not task:
                        del left[mark]
                        self._finished.append(edits[mark])

    def _go_on(self, number: int, mark: str, task: Task, dice: random.Random) -> None:
        """Edit, test and commit what can be, and take it out of the task."""
        done = []
        for path in dice.sample(sorted(task), len(task)):
            if (mark, path) not in self._thought:
                self.spend(dice.uniform(*THINK))
                self._thought.add((mark, path))
            if self._edit(number, mark, path, task[path]):
                done.append(path)
            else:
                self.lose("edits refused, and made later", LOOK_AGAIN)
        if not done:
            return
        if dice.random() < TAKEN_BACK:
            self.take_back(number, mark, done)
            for path in done:
                self._edit(number, mark, path, task[path])
        self.spend(TEST)
        while gone := [path for path in done if mark not in (self.place(number) / path).read_text()]:
            for path in gone:
                self.lose("edits that others threw away", LOOK_AGAIN)
                self._edit(number, mark, path, task[path])
        self.commit(number, mark, done)
        for path in done:
            del task[path]

    def _edit(self, number: int, mark: str, path: str, line: int) -> bool:
        file = self.place(number) / path

        def write() -> bool:
            lines = file.read_text().splitlines(keepends=True)
            file.write_text("".join([*lines[:line], f"{mark}\n", *lines[line:]]))
            return True

        quoted = "".join(file.read_text().splitlines(keepends=True)[:line][-3:]) or "\n"
        given = {"file_path": str(file), "old_string": quoted, "new_string": f"{quoted}{mark}\n"}
        return bool(self.act(number, write, "Edit", given))

    def take_back(self, number: int, mark: str, files: Sequence[str]) -> None:
        if "refused" in self._run(number, "checkout", "--", ".").err:
            self._run(number, "checkout", "--", *files)

    def _run(self, number: int, *words: str, program: str = "git") -> Result:
        """A command of the agent."""
        given = {"command": shlex.join([program, *words])}
        ended = self.act(number, lambda: self.git(number, *words, program=program), "Bash", given)
        return ended or Result(1, "", "refused")

    def spend(self, minutes: float) -> None:
        time.sleep(max(0.0, min(minutes * MINUTE_S, self._end - time.monotonic())))
        if time.monotonic() >= self._end:
            raise Over

    def lose(self, what: str, minutes: float) -> None:
        self.counts[what] += 1
        self.counts["minutes lost with these"] += int(minutes)
        self.spend(minutes)

    def git(self, number: int, *words: str, program: str = "git") -> Result:
        """Git, once nobody else has the index or the branch."""
        while True:
            ended = self.box.run(program, *words, cwd=self.place(number), env=self.env(number))
            if not re.search("index.lock|cannot lock ref", ended.err):
                return ended
            self.spend(0.02)

    def place(self, number: int) -> Path:
        return self.root

    def env(self, number: int) -> dict[str, str]:
        return {}

    def act(self, number: int, action: Callable[[], T], tool: str, given: dict[str, str]) -> T | None:
        """What comes of it when an agent uses one of its tools; None if it is refused."""
        return action()

    def commit(self, number: int, mark: str, files: Sequence[str]) -> None:
        """Every second agent adds all there is, the others name their files. Only the guard refuses."""
        everything = number % 2 and not self._run(number, "add", "-A").code
        ended = self._run(number, "commit", "-m", mark, "--", *([] if everything else files))
        if "refused" in ended.err:
            self.commit_own_lines(number, mark, files)

    def commit_own_lines(self, number: int, mark: str, files: Sequence[str]) -> None:
        while (ended := self._run(number, "commit", "-m", mark, "--", *files, program="synapse-git")).code:
            print(ended.err.strip(), file=sys.stderr)
            self.spend(0.1)


class Worktrees(Team):
    """Each in a worktree of its own; what is done goes to the main branch at once."""

    name = "a worktree each"
    main = "done"

    def __init__(self, box: Box, repository: str, agents: int) -> None:
        super().__init__(box, repository, agents)
        box.done("git", "switch", "-q", "--detach", cwd=self.root)
        for number in range(agents):
            box.done("git", "worktree", "add", "-q", "-b", f"agent-{number}", self.place(number), cwd=self.root)
        box.done("git", "branch", "-f", "done", cwd=self.root)

    def place(self, number: int) -> Path:
        return self.root.parent / f"agent-{number}"

    def commit(self, number: int, mark: str, files: Sequence[str]) -> None:
        super().commit(number, mark, files)
        while self.git(number, "push", "-q", ".", "HEAD:done").code:
            if self.git(number, "merge", "-q", "--no-edit", "done").code:
                for path in self.git(number, "diff", "--name-only", "--diff-filter=U").out.splitlines():
                    self.lose("files with merge conflicts", MERGE)
                    file = self.place(number) / path
                    file.write_text(re.sub(r"^(<{7}|={7}|>{7}).*\n", "", file.read_text(), flags=re.M))
                self.git(number, "commit", "-qam", "Merge")


class Claims(Team):
    """All in one checkout, with the guard and the hooks of agents."""

    name = "claims"

    def __init__(self, box: Box, repository: str, agents: int) -> None:
        super().__init__(box, repository, agents)
        box.done("synapse-git", "install", cwd=self.root)
        box.done("synapse-git", "agents", "install", "claude", cwd=self.root)
        self._agents = [
            SimulatedAgent(box, self.root, f"session-{number}", route=InstalledHooks) for number in range(agents)
        ]

    def env(self, number: int) -> dict[str, str]:
        return self._agents[number].shell_env

    def act(self, number: int, action: Callable[[], T], tool: str, given: dict[str, str]) -> T | None:
        return self._agents[number].call(tool, given, action, check=False).result


class SharedFiles(Claims):
    """The same with every file shared, so that an agent may commit and take back only its own lines."""

    name = "share = *"

    def __init__(self, box: Box, repository: str, agents: int) -> None:
        super().__init__(box, repository, agents)
        box.done("git", "config", "synapse.guard.share", "*", cwd=self.root)

    def take_back(self, number: int, mark: str, files: Sequence[str]) -> None:
        for path in files:
            while self._agents[number].edit(path, f"{mark}\n", "", check=False).refusal:
                self.spend(0.02)

    def commit(self, number: int, mark: str, files: Sequence[str]) -> None:
        self.commit_own_lines(number, mark, files)


WAYS = (Team, Worktrees, Claims, SharedFiles)


def measure(repository: str, agents: int) -> list[Counter[str]]:
    """The counts of each of `WAYS`."""
    found = []
    for ways in [WAYS] if agents * len(WAYS) <= MOST_AT_ONCE else [(way,) for way in WAYS]:
        print(f"{agents} agents: {', '.join(way.name for way in ways)} …", file=sys.stderr)
        with ExitStack() as stack:
            roots = [Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-"))) for _ in ways]
            boxes = [stack.enter_context(Box(root)) for root in roots]
            teams = [way(box, repository, agents) for way, box in zip(ways, boxes, strict=True)]
            with ThreadPoolExecutor(len(teams)) as pool:
                list(pool.map(Team.run, teams))
            found += [team.counts for team in teams]
    return found


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("repository", nargs="?", default=str(Path(__file__).resolve().parents[2]))
    parser.add_argument("--agents", type=int, action="append", help=f"the size of a team (default: {TEAMS})")
    given = parser.parse_args()
    print(f"| in an hour | {' | '.join(way.name for way in WAYS)} |\n|---|{'---|' * len(WAYS)}")
    for agents in given.agents or TEAMS:
        found = measure(given.repository, agents)
        for row in ROWS:
            print(f"| {agents} agents: {row} | {' | '.join(f'{counts[row]:,}' for counts in found)} |", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
