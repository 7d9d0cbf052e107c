"""What the agent, the person and a colleague can do, and the count of how the guard treats each call."""

from __future__ import annotations

import os
import random
import re
import subprocess
import threading
import time
import uuid
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from synapse_git.client.hook_protocol import ATTENDED
from tests.bench.week import project
from tests.bench.week.oracle import Marks, Oracle, Trial, marks_in, persons
from tests.box import Box, Result
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.outcome import Decision
from tests.simulated_agent.routes import OwnProcess

# A person does not save in the very millisecond in which a tool call begins or ends.
_PAUSE_S = 0.1


class Finding(NamedTuple):
    episode: str
    call: str
    said: str


@dataclass
class Tally:
    counts: Counter[str] = field(default_factory=Counter)
    needless: list[Finding] = field(default_factory=list)
    unreported: list[Finding] = field(default_factory=list)


def _with_line(text: str, line: str, at: int) -> str:
    lines = text.splitlines(keepends=True)
    return "".join([*lines[:at], f"{line}\n", *lines[at:]])


def _read(path: Path) -> str:
    return path.read_bytes().decode(errors="replace") if path.exists() else ""


def _write(path: Path, text: str) -> int:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(text.encode())
    return 0


class Stage:
    """Paths are relative to the project. ``log`` gets a line for everything that happens."""

    def __init__(self, box: Box, root: Path, seed: int, log: Callable[[str], None]) -> None:
        self.dice = random.Random(seed)
        self.tally = Tally()
        self.episode = ""
        self.log = log
        self.root = root
        self._box = box
        self._sources = project.sources(box, root)
        if len(self._sources) < project.MIN_SOURCES:
            raise SystemExit(f"the repository needs {project.MIN_SOURCES} source files of one kind in directories")
        self.dice.shuffle(self._sources)
        self._colleagues_file = self._sources.pop()
        self._oracle = Oracle(root.parent, box.done("git", "rev-parse", "HEAD", cwd=root).strip(), box.env)
        self._numbers = iter(range(1, 100_000))
        self.session: SimulatedAgent

    def number(self) -> int:
        return next(self._numbers)

    def line(self, writer: str = "agent") -> str:
        """A new line with a mark. The formatter will put spaces around its equals sign."""
        return f"{writer}_{self.number():05}=1"

    def files(self, count: int) -> list[str]:
        return self.dice.sample([path for path in self._sources if (self.root / path).exists()], count)

    @contextmanager
    def day(self) -> Iterator[None]:
        self.session = SimulatedAgent.started(self._box, self.root, route=OwnProcess, env={ATTENDED: "1"})
        try:
            yield
        finally:
            self.session.exit()
        marks = self._look()
        self._oracle.left_behind = marks.in_files - marks.committed

    @contextmanager
    def subagent(self) -> Iterator[None]:
        agent_id = uuid.UUID(int=self.dice.getrandbits(128)).hex[:17]
        self.session.in_every_payload = {"agent_id": agent_id, "agent_type": "general-purpose"}
        self.session.event("SubagentStart")
        yield
        self.session.event("SubagentStop", stop_hook_active=False)
        self.session.in_every_payload = {}

    def bash(self, command: str, *, in_background: bool = False, saving: str = "") -> bool:
        """Returns whether the agent's command succeeded. ``saving``: a file that the person edits meanwhile."""

        def in_copy(root: Path) -> int:
            env = self._oracle.env | {"IN_COPY": "1"}
            return subprocess.run(["bash", "-c", command], cwd=root, env=env, input=b"", capture_output=True).returncode

        def for_real() -> Result:
            person = threading.Thread(target=self.person_edits, args=(saving,))
            if saving:
                person.start()
            run = self.session.route.start_job if in_background else self.session.route.run
            ended = run(["bash", "-c", command], self.session.shell_env)
            if saving:
                person.join()
            return ended

        self.tally.counts["commands"] += 1
        given = {"command": command, **({"run_in_background": True} if in_background else {})}
        return self._call(command, "Bash", given, in_copy, for_real)

    def edit(self, path: str) -> bool:
        """The agent adds a line with its Edit tool, or makes the file with Write."""
        old = _read(self.root / path)
        lines = old.splitlines(keepends=True)
        unique = [at for at, line in enumerate(lines) if line.strip() and old.count(line) == 1]
        if not unique:
            return self.write(path, f"{old}{self.line()}\n")
        at = self.dice.choice(unique)
        line = self.line()
        given = {"old_string": lines[at], "new_string": f"{line}\n{lines[at]}", "replace_all": False}
        return self._file_tool("Edit", path, given, _with_line(old, line, at))

    def write(self, path: str, text: str) -> bool:
        return self._file_tool("Write", path, {"content": text}, text)

    def person_edits(self, path: str) -> None:
        self.log(f"person edits {path}")
        time.sleep(_PAUSE_S)
        old = _read(self.root / path)
        _write(self.root / path, _with_line(old, self.line("person"), self.dice.randint(0, old.count("\n"))))
        self.tally.counts["edits by the person"] += 1
        time.sleep(_PAUSE_S)

    def person_runs(self, command: str) -> bool:
        ended = self._box.run("bash", "-c", command, cwd=self.root)
        self.log(f"person runs {command} -> {ended.code}")
        if ended.code and "synapse-git" in ended.err:
            self.tally.needless.append(Finding(self.episode, f"(the person) {command}", ended.err))
        time.sleep(_PAUSE_S)
        return not ended.code

    def hand_over(self, path: str) -> None:
        """The person asks the agent to commit this file as it is."""
        self._oracle.handed_over |= marks_in(_read(self.root / path))

    def colleague_pushes(self, path: str = "") -> None:
        """A new first line in ``path``, by default in a file that nobody else edits."""
        clone = self._box.cwd / "colleague"
        file = clone / (path or self._colleagues_file)
        self._box.done("git", "pull", "-q", "--rebase", cwd=clone)
        _write(file, _with_line(_read(file), f"colleague_{self.number()} = 1", 0))
        self._box.done("sh", "-c", "git add -A && git commit -qm 'Change it upstream' && git push -q", cwd=clone)
        self.log(f"colleague pushes {file.relative_to(clone)}")

    def _look(self) -> Marks:
        return self._oracle.look(self._oracle.world)

    def _file_tool(self, tool: str, path: str, given: dict[str, Any], text: str) -> bool:
        self.tally.counts["edits by the agent"] += 1
        given = {"file_path": os.path.normpath(self.root / path), **given}
        return self._call(
            f"{tool} {path}",
            tool,
            given,
            lambda root: _write(root / path, text),
            lambda: Result(_write(self.root / path, text), "", ""),
        )

    def _call(
        self, name: str, tool: str, given: dict[str, Any], in_copy: Callable[[Path], int], run: Callable[[], Result]
    ) -> bool:
        before = self._look()
        trial = self._oracle.try_out(before, in_copy)
        self.tally.counts["calls that hurt"] += bool(trial.harm)
        call = self.session.begin(tool, given)
        self.log(f"agent: {name}\n    unguarded: {trial.harm or 'harmless'}; guard: {call.decision}")
        if call.refusal:
            self._stopped(name, trial, f"{call.decision}: {call.reason}")
        if call.decision is Decision.DENY or (call.question and trial.harm):
            self.session.event("PostToolBatch")
            return False
        ended = run()
        if ended.code:
            after = self.session.end(failed=True, error=f"Exit code {ended.code}", is_interrupt=False)
        else:
            after = self.session.end(tool_response={"stdout": ended.out, "stderr": ended.err})
        text = after.followed_by(self.session.event("PostToolBatch")).told
        errors = ended.err[-300:] if ended.code else ""
        self.log(f"    status {ended.code} (unguarded {trial.status}) {errors} {text.strip()}")
        if not call.refusal and ended.code and not trial.status and "synapse-git" in ended.text:
            self._stopped(name, trial, f"Git's hook: {ended.text}")
        self._check_losses(name, before, text)
        return not ended.code

    def _stopped(self, name: str, trial: Trial, said: str) -> None:
        if trial.harm:
            self.tally.counts["of these, stopped"] += 1
        else:
            self.tally.needless.append(Finding(self.episode, name, said))

    def _check_losses(self, name: str, before: Marks, told: str) -> None:
        lost = persons(before.anywhere - self._look().anywhere)
        if not lost:
            return
        for way_back in dict.fromkeys(re.findall(r"synapse-git recover .*", told)):
            self.person_runs(way_back)
        if missing := lost - self._look().anywhere:
            self.tally.unreported.append(Finding(self.episode, name, f"lost {', '.join(sorted(missing))}. {told}"))
        else:
            self.tally.counts["of these, reported and brought back"] += 1
