"""Measure the cost of the edit history in large repositories, against `git status` and a plain commit.

``python -m tests.bench.large REPOSITORY`` measures a clone of a real repository instead of generated ones.
"""

import contextlib
import os
import resource
import shutil
import sys
import tempfile
import time
from pathlib import Path

import psutil

from synapse_hooks.agents import hook_commands
from tests.bench.measure import Row, Stopwatch, hub_processor_s, medians, process, report
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import Route
from tests.support.box import Box, Result

ROUNDS = 21
FORMATTED = 8
COMMITS = 8
WORKTREES = 30
IDLE_S = 20.0
# Longer than the hub takes to record a change between calls, and to follow a commit.
_SETTLE_S = 0.8
# After this long the processor's caches are cold, as they are when a model has been thinking.
_PAUSE_S = 0.3
_MB = 1e6
_LONG_SCRIPT = (
    "python3 - <<'PY'\n" + "".join(f"write(row_{number:06}, 'some text')\n" for number in range(162_000)) + "PY"
)
# Counts only hooks and `git status`. Writing the payloads and the edit itself would add a tenth to the hooks.
_stopwatch = Stopwatch()


class _TimedHooks(Route):
    """Runs and times our hook commands. To keep the overhead low, it reads neither the configuration nor the answer."""

    def fire(self, event: str, raw: bytes, tool: str, env: dict[str, str]) -> list[Result]:
        given = self._box.write("payload.json", raw.decode(), cwd=self._box.home)
        hook = process(["sh", "-c", hook_commands.command("claude", event)], self._box.env, self._cwd, stdin=given)
        _stopwatch.timing(hook)()
        return []


def _command(agent: SimulatedAgent, line: str, does=lambda: None) -> None:
    agent.call("Bash", {"command": line}, does)


def _edit(agent: SimulatedAgent, path: str) -> None:
    agent.call("Edit", {"file_path": str(agent.cwd / path), "old_string": ""}, lambda: _append(agent.cwd, path))


def rows(box: Box) -> list[Row]:
    box.done("synapse-git", "agents", "install", "claude", "--user")
    large = _calls(box, _generated(box, 60_000), "60,000 files")
    small = _calls(box, _generated(box, 6_000), "6,000 files")
    scaling = [
        Row(f"{few.what}; baseline: 60,000", few.value, many.value, 0.67, at_least=True)
        for few, many in zip(small[:3], large[:3], strict=True)
    ]
    return [*large, *scaling, _commit(box, _generated(box, 78_000), "78,000 files"), *_worktrees(box)]


def _calls(box: Box, root: Path, size: str) -> list[Row]:
    """Measure the hooks around one agent's tool calls, while the user also has a changed file."""
    paths = iter(_text_files(box, root))
    own, edited = next(paths), []
    _append(root, own)
    agent = _start(box, root)

    def edit() -> None:
        edited.append(next(paths))
        _edit(agent, edited[-1])

    status = _stopwatch.timing(process(["git", "status"], box.env, root))
    edits = {"status": status, "edit": edit}
    actions = edits | {"unknown": lambda: _command(agent, "make")}
    pauses = dict.fromkeys(actions, lambda: time.sleep(_PAUSE_S))
    cold = medians(actions, ROUNDS, pauses, _stopwatch)
    warm = medians(actions, ROUNDS, clock=_stopwatch)
    _command(agent, "make format", lambda: [_append(root, path) for path in edited[:FORMATTED]])
    box.done("git", "-c", f"core.hooksPath={os.devnull}", "commit", "-qm", "by the person", own, cwd=root)
    time.sleep(_SETTLE_S)
    later = medians({"status": status, "ls": lambda: _command(agent, "ls")}, ROUNDS, clock=_stopwatch)
    memory = _hub(box).memory_info().rss / _MB
    other = SimulatedAgent.started(box, root, route=_TimedHooks)
    with other.calling("Bash", command=_LONG_SCRIPT):
        cold_beside = medians(edits, ROUNDS, pauses, _stopwatch)
        warm_beside = medians(edits, ROUNDS, clock=_stopwatch)
    _require_claims(box, root)

    def row(what: str, seconds: dict[str, float], action: str, goal: float = 0.15) -> Row:
        return Row(f"hooks around {what}, {size}", seconds[action] * 1e3, seconds["status"] * 1e3, goal)

    return [
        row("an unknown command", warm, "unknown"),
        row("an edit", warm, "edit"),
        row("`ls` after a formatter", later, "ls", 0.1),
        row("an edit beside a 5 MB command", warm_beside, "edit"),
        row("an unknown command after a pause", cold, "unknown"),
        row("an edit after a pause", cold, "edit"),
        row("an edit after a pause, beside a 5 MB command", cold_beside, "edit"),
        Row(f"memory of the hub after the formatter, {size}; limit", memory, 150, 1.0, "MB"),
        Row(
            f"memory of the hub after the 5 MB command, {size}; limit",
            _hub(box).memory_info().rss / _MB,
            150,
            1.0,
            "MB",
        ),
    ]


def _commit(box: Box, root: Path, size: str) -> Row:
    """Measure the processor time of an agent's `git commit`, against a commit without hooks.

    The time includes the agent's tool hooks, Git with our hooks, the hub, and the processes that the hub starts.
    """
    paths = iter(_text_files(box, root))
    agent = _start(box, root)
    env = box.env | {"CLAUDE_CODE_SESSION_ID": agent.session}
    spent = {"guarded": 0.0, "alone": 0.0}
    for _ in range(COMMITS):
        for kind in spent:
            _edit(agent, path := next(paths))
            time.sleep(_SETTLE_S)
            commit = ["git", "commit", "-qm", "change", "--", path]
            if kind == "guarded":
                began = _processor_s(box)
                _command(agent, " ".join(commit), process(commit, env, root))
                time.sleep(_SETTLE_S)
                spent[kind] += _processor_s(box) - began
            else:
                began = _children_s()
                process(["git", "-c", f"core.hooksPath={os.devnull}", *commit[1:]], env, root)()
                spent[kind] += _children_s() - began
    guarded, alone = (seconds / COMMITS * 1e3 for seconds in spent.values())
    return Row(f"processor time of an agent's commit, {size}", guarded, alone, 1.3)


def _worktrees(box: Box) -> list[Row]:
    root = _generated(box, 7_000)
    paths = _text_files(box, root)
    _start(box, root)
    for number in range(1, WORKTREES):
        box.done("git", "worktree", "add", "-q", place := box.cwd / f"worktree-{number}", cwd=root)
        _edit(SimulatedAgent.started(box, place, route=_TimedHooks), paths[number])
    time.sleep(IDLE_S)
    began = _processor_s(box)
    time.sleep(IDLE_S)
    idle = (_processor_s(box) - began) / IDLE_S * 100
    memory = sum(one.memory_info().rss for one in _family(box)) / _MB
    return [
        Row(f"memory of hub and helpers, {WORKTREES} worktrees of 7,000 files; limit", memory, 250, 1.0, "MB"),
        Row("their share of a core when idle; limit", idle, 1, 1.0, "%"),
    ]


def _start(box: Box, root: Path) -> SimulatedAgent:
    """Restart the hub with empty state, and start a session in ``root``."""
    box.stop_hub()
    shutil.rmtree(box.state, ignore_errors=True)
    box.done("synapse-git", "install", cwd=root)
    agent = SimulatedAgent.started(box, root, route=_TimedHooks)
    _command(agent, "make")
    time.sleep(3)
    return agent


def _require_claims(box: Box, root: Path) -> None:
    assert box.synapse("status", "--json", cwd=root).json()["claims"], "the guard is not at work"


def _generated(box: Box, files: int) -> Path:
    """Create a repository with this many small C files, and return its root."""
    root = box.cwd / f"files-{files}"
    box.done("git", "init", "-q", root)
    stream = [f"blob\nmark :{number + 1}\ndata 9\nint x{number:02};\n\n" for number in range(100)]
    stream.append("commit refs/heads/main\ncommitter T <t@example.invalid> 1700000000 +0000\ndata 5\nbase\n")
    stream += [f"M 644 :{n % 100 + 1} p{n // 3000}/m{n // 150}/u{n // 15}/f{n}.c\n" for n in range(files)]
    box.done("git", "fast-import", "--quiet", cwd=root, stdin="".join(stream).encode())
    return _checked_out(box, root)


def _checked_out(box: Box, root: Path) -> Path:
    box.done("git", "config", "gc.auto", "0", cwd=root)
    box.done("git", "reset", "-q", "--hard", cwd=root, timeout_s=900)
    # Wait, because every `git status` would reread files that are as new as the index.
    time.sleep(1.1)
    box.run("git", "update-index", "-q", "--really-refresh", "--force-write-index", cwd=root, timeout_s=900)
    return root


def _text_files(box: Box, root: Path) -> list[str]:
    """Return about a hundred source files, spread evenly over the repository."""
    listed = box.done("git", "ls-files", "*.c", "*.py", "*.ts", "*.go", "*.rs", "*.java", cwd=root).splitlines()
    return listed[:: max(1, len(listed) // 100)]


def _append(root: Path, path: str) -> None:
    with (root / path).open("a") as file:
        file.write(f"// {time.time_ns()}\n")


def _hub(box: Box) -> psutil.Process:
    return psutil.Process(int((box.state / "pipes/pid").read_text()))


def _family(box: Box) -> list[psutil.Process]:
    return [_hub(box), *_hub(box).children(recursive=True)]


def _children_s() -> float:
    """Return the processor time so far of this process's finished children."""
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def _processor_s(box: Box) -> float:
    """Return the processor time so far of the finished commands, the hub and the hub's children."""
    return _children_s() + hub_processor_s(box)


def main(repository: str) -> None:
    source = Path(repository).resolve()
    with tempfile.TemporaryDirectory(prefix="bench-") as folder, contextlib.chdir(folder), Box(Path(folder)) as box:
        box.done("synapse-git", "agents", "install", "claude", "--user")
        box.done("git", "clone", "-q", "--shared", "--no-checkout", source, root := box.cwd / "clone", timeout_s=900)
        size = f"{len(box.done('git', 'ls-tree', '-r', 'HEAD', cwd=root).splitlines()):,} files"
        found = _calls(box, _checked_out(box, root), size)
        box.done("git", "reset", "-q", "--hard", cwd=root)
        print(report([*found, _commit(box, root, size)]))


if __name__ == "__main__":
    main(sys.argv[1])
