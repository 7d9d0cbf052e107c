"""Compare what lockable files cost in a large repository with the last release.

    python -m tests.bench.lockable REPOSITORY [PATTERN]

Each release gets a team of two, whose member has a clone of the repository. First the member edits and commits files,
and none is lockable. Then the files that match the pattern (``*.js``) become lockable, and it pulls changes of 3,000.
Last it saves a file and moves a ref, and does so again with 50 branches, and with 5,000 changed files.
The repository itself is only read. The variable ROUNDS sets the number of rounds.
"""

import contextlib
import os
import resource
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from tests.bench.measure import Action, Row, hub_processor_s, process, report
from tests.hub.team.hosts import Host, join, start_team
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess, close_all
from tests.support.box import Box
from tests.support.releases import RELEASES, Installation
from tests.support.waiting import until

ROUNDS = int(os.environ.get("ROUNDS", "5"))
PULLED_FILES = 3000
PULL_GOAL = 1.3
BRANCHES = 50
CHANGED_FILES = 5000
_IDLE_S = 30
# The hub has finished once it has started no Git process for this long. `settle` would add work of its own.
_QUIET_S = 3.0
_PATIENCE_S = 900


class Cost(NamedTuple):
    """The cost of one action. Only ``waited_ms`` leaves out what the hub does afterwards."""

    waited_ms: float
    processor_ms: float
    git_processes: float


class Member(Host):
    """A member of a team. Each of its Git processes, also those of its hub, writes a line to a trace."""

    def __init__(self, root: Path, name: str) -> None:
        super().__init__(root, name)
        self._trace = self.home / "git-trace"
        self._trace.touch()
        # This is set in the configuration, because the hub may drop Git's variables.
        self.done("git", "config", "--global", "trace2.normalTarget", self._trace)
        self.done("git", "config", "--global", "trace2.normalBrief", "true")

    def cost(self, action: Action) -> Cost:
        self.wait_until_quiet()
        processes, processor_s, began = self._git_processes(), self._processor_s(), time.perf_counter()
        action()
        waited_s = time.perf_counter() - began
        self.wait_until_quiet()
        return Cost(waited_s * 1e3, (self._processor_s() - processor_s) * 1e3, self._git_processes() - processes)

    def wait_until_quiet(self) -> None:
        size = -1
        while size != self._trace.stat().st_size:
            size = self._trace.stat().st_size
            time.sleep(_QUIET_S)

    def _git_processes(self) -> int:
        return self._trace.read_bytes().count(b"\nstart ")

    def _processor_s(self) -> float:
        commands = resource.getrusage(resource.RUSAGE_CHILDREN)
        return commands.ru_utime + commands.ru_stime + hub_processor_s(self)


class Forge:
    """A bare repository with the files of ``source`` on main. It borrows the objects of ``source``."""

    def __init__(self, box: Box, source: Path, pattern: str) -> None:
        self._box, self.root = box, box.cwd / "api.git"
        box.done("git", "clone", "-q", "--bare", "--shared", "--single-branch", "--no-tags", source, self.root)
        self._git("branch", "-M", "main")
        self._git("read-tree", "main")
        self.paths = self._git("ls-files", "-z", pattern).split("\0")[:-1]

    def commit(self, texts: dict[str, str]) -> None:
        """Add a commit to main that gives each path its text."""
        stream = ["commit refs/heads/main", "committer T <t@example.invalid> now", "data 0", "from refs/heads/main^0"]
        for path, text in texts.items():
            stream += [f"M 644 inline {path}", f"data {len(text.encode())}", text]
        self._git("fast-import", "--quiet", "--date-format=now", stdin="\n".join(stream).encode())

    def _git(self, *words: str, stdin: bytes = b"") -> str:
        return self._box.done("git", *words, cwd=self.root, stdin=stdin)


@contextlib.contextmanager
def _team(root: Path, forge: Forge, program: Installation) -> Iterator[Member]:
    """Start a team that runs ``program``, and yield its member."""
    with Host(root, "owner") as owner, Member(root, "member") as member:
        for host in (owner, member):
            program.activate(host)
        member.done("git", "clone", "-q", "--shared", forge.root, ".", timeout_s=_PATIENCE_S)
        member.done("git", "config", "maintenance.auto", "false")
        # Wait, because every `git status` would reread files that are as new as the index.
        time.sleep(1.1)
        member.done("git", "update-index", "-q", "--really-refresh", "--force-write-index", timeout_s=_PATIENCE_S)
        member.done("synapse-git", "install")
        member.done("synapse-git", "agents", "install", "claude", "--user")
        assert join(member, *start_team(owner, "--edits", "warn", "--remote", str(forge.root))).code == 0
        yield member


def _compare(what: str, actions: dict[Member, Action], before: Callable[[], None], goal: float | None) -> list[Row]:
    """Run the action of each member, in turns. The first member has this checkout's code."""
    costs: dict[Member, list[Cost]] = {member: [] for member in actions}
    for _ in range(ROUNDS + 1):
        before()
        for member, action in actions.items():
            costs[member].append(member.cost(action))
    # The first round warms up.
    new, old = (_median(measured[1:]) for measured in costs.values())
    return [
        Row(f"{what}: time; baseline: the last release", new.waited_ms, old.waited_ms, goal),
        Row("the same: processor time, with the hub's", new.processor_ms, old.processor_ms),
        Row("the same: Git processes, with the hub's", new.git_processes, old.git_processes, unit="processes"),
    ]


def _median(costs: list[Cost]) -> Cost:
    return Cost(*map(statistics.median, zip(*costs, strict=True)))


def _edit_and_commit(member: Member, paths: list[str]) -> Action:
    """Start an agent's session. Return an action in which that agent changes another file, and commits it."""
    agent, remaining = SimulatedAgent.started(member, route=OwnProcess), iter(paths)

    def act() -> None:
        path = next(remaining)
        # While the hub first reads a large checkout, it may ask the agent to repeat its call.
        until(lambda: agent.write(path, "// edited\n", check=False).ok, _PATIENCE_S)
        until(lambda: agent.run(f"git commit -qm edited -- {path}", check=False).ok, _PATIENCE_S)

    return act


def _rows_without_the_attribute(forge: Forge, members: list[Member]) -> list[Row]:
    for member in members:
        member.done("git", "switch", "-qc", "edits")
    actions = {member: _edit_and_commit(member, forge.paths) for member in members}
    return _compare("an agent's edit and commit, with no lockable file", actions, lambda: None, 1.0)


def _pull_rows(forge: Forge, members: list[Member], pattern: str) -> list[Row]:
    forge.commit({".gitattributes": f"{pattern} lockable\n"})
    for member in members:
        member.done("git", "switch", "-q", "main")
        # Its changes would be claimed once they are lockable.
        member.done("git", "branch", "-qD", "edits")
        member.done("git", "pull", "-q", timeout_s=_PATIENCE_S)
    paths = forge.paths[-PULLED_FILES:]

    def change_files() -> None:
        forge.commit({path: f"// {path} {time.time_ns()}\n" for path in paths})

    pulls = {member: process(["git", "pull", "-q"], member.env, member.repo) for member in members}
    return _compare(f"a pull of {len(paths):,} lockable files", pulls, change_files, PULL_GOAL)


def _save(member: Member, paths: list[str]) -> Action:
    """Return an action that saves another one of ``paths``, and waits for its claim."""
    remaining, claims = iter(paths), member.state / "team-claims.json"

    def act() -> None:
        member.write(path := next(remaining))
        # A request would cost the hub processor time, and this checkout's client would upgrade the older hub.
        until(lambda: claims.exists() and path.encode() in claims.read_bytes(), _PATIENCE_S)

    return act


def _change_rows(members: list[Member], paths: list[str], state: str) -> list[Row]:
    saves = {member: _save(member, paths) for member in members}
    rows = _compare(f"a save until its claim, {state}", saves, lambda: None, None)
    command = ["git", "commit", "-q", "--allow-empty", "-m", "moved"]
    commits = {member: process(command, member.env, member.repo) for member in members}
    return rows + _compare(f"an empty commit, {state}", commits, lambda: None, None)


def _idle_row(members: list[Member]) -> Row:
    before = [*map(hub_processor_s, members)]
    time.sleep(_IDLE_S)
    new, old = (hub_processor_s(member) - spent_s for member, spent_s in zip(members, before, strict=True))
    return Row(f"{_IDLE_S} idle seconds: the hub's processor time", new * 1e3, old * 1e3, 1.0)


def _growing_work_rows(forge: Forge, members: list[Member]) -> Iterator[list[Row]]:
    unused = iter(forge.paths[100:])
    for member in members:
        assert "lockable:" not in member.done("synapse-git", "log", "--json", "--all"), "a pull has claimed files"
        member.done("git", "switch", "-qc", "work")
    yield _change_rows(members, [*islice(unused, ROUNDS + 1)], "with little work")
    yield [_idle_row(members)]

    for number, path in enumerate(islice(unused, BRANCHES)):
        for member in members:
            member.done("git", "switch", "-qc", f"work-{number}", "main")
            member.write(path)
            member.done("git", "commit", "-qm", "work", path, timeout_s=_PATIENCE_S)
    for member in members:
        member.done("git", "switch", "-q", "work")
    yield _change_rows(members, [*islice(unused, ROUNDS + 1)], f"with {BRANCHES} branches")

    for path in islice(unused, CHANGED_FILES):
        for member in members:
            member.write(path)
    yield _change_rows(members, [*islice(unused, ROUNDS + 1)], f"with {CHANGED_FILES:,} changed files too")


def main(repository: str, pattern: str = "*.js") -> None:
    source = Path(repository).resolve()
    with contextlib.ExitStack() as stack:
        root = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-")))
        stack.enter_context(contextlib.chdir(root))
        forge = Forge(stack.enter_context(Box(root / "forge")), source, pattern)
        # Both are installed in the same way, so that they start equally fast.
        new_program, old_program = (Installation(root / name / "program", RELEASES[-1]) for name in ("new", "old"))
        new_program.upgrade()
        new = stack.enter_context(_team(root / "new", forge, new_program))
        old = stack.enter_context(_team(root / "old", forge, old_program))
        stack.callback(close_all)
        rows = _rows_without_the_attribute(forge, [new, old])
        rows += _pull_rows(forge, [new, old], pattern)
        print(report(rows), flush=True)
        for rows in _growing_work_rows(forge, [new, old]):
            print(report(rows), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
