"""Three agents work at once in one checkout, with edit tools, shells and Git, and no work is lost."""

import random
import threading
from pathlib import Path

import pytest

from tests.faults import scale
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import Box

FILES = [f"src/{name}.txt" for name in "abcd"]
# Steps per agent. In the long form, the three agents take about a thousand steps for each seed.
STEPS = scale.times(30, 334)
SEEDS = range(0, scale.times(3, 15), 3)


class Worker(threading.Thread):
    """An agent that edits random files when allowed, and commits now and then.

    After each step it checks that its uncommitted edits are still there, and records any that are not in ``lost``.
    """

    def __init__(self, box: Box, session: SimulatedAgent, seed: int, last: dict[str, str]) -> None:
        super().__init__()
        self._box = box
        self._session = session
        self._choose = random.Random(seed)
        self._mine: dict[str, str] = {}
        self.last = last
        self.refused = self.edits = self.commits = 0
        self.lost: list[str] = []

    def run(self) -> None:
        for step in range(STEPS):
            if self._mine and self._choose.random() < 0.3:
                self._commit()
            else:
                self._edit(self._choose.choice(FILES), f"{self._session.session} {step}\n")
            self._check_own_edits()
        self._commit()

    def _edit(self, path: str, text: str) -> None:
        file = self._session.cwd / path
        if self._choose.random() < 0.3:
            call = self._session.begin_command(f"echo {text.strip()} > {path}")
            may_write = path in self._mine  # what a command names is checked, and claimed only afterwards
        else:
            call, may_write = self._session.begin_edit(file), True
        refused = bool(call.refusal)
        self.refused += refused
        if refused or not may_write:
            return
        file.write_text(text)
        self._session.end(call)
        self._mine[path] = text
        self.edits += 1

    def _commit(self) -> None:
        if not self._mine:
            return
        ended = self._box.git(
            "commit",
            "-qm",
            self._session.session,
            "--",
            *self._mine,
            cwd=self._session.cwd,
            env=self._session.shell_env,
        )
        if ended.code == 0:
            self.last.update(self._mine)
            self._mine.clear()
            self.commits += 1
        else:
            # Beside another's commit the index is locked, or HEAD has moved.
            assert "index.lock" in ended.err or "HEAD" in ended.err, ended.text

    def _check_own_edits(self) -> None:
        for path, text in self._mine.items():
            if (found := (self._session.cwd / path).read_text()) != text:
                self.lost.append(f"{path}: {text!r} became {found!r}")


@pytest.mark.parametrize("seed", SEEDS)
def test_no_agents_edit_is_lost(box: Box, repo: Path, seed: int) -> None:
    """Overlapping edits are refused, and each allowed edit stays until its author commits it."""
    box.done("git", "config", "synapse.guard.share", "false", cwd=repo)
    for path in FILES:
        box.write(path, "base\n", cwd=repo)
    box.done("git", "add", ".", cwd=repo)
    box.done("git", "commit", "-qm", "files", cwd=repo)
    box.done("synapse-git", "agents", "install", "claude", cwd=repo)
    workers = []
    for number in range(3):
        session = SimulatedAgent(box, repo, f"s{number}", route=InstalledHooks)
        workers.append(Worker(box, session, seed + number, {}))
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    assert [*worker.lost for worker in workers] == []
    # With three agents and four files, one agent may find every file held each time. So only the totals are checked.
    assert sum(worker.edits for worker in workers) > 0
    assert sum(worker.refused for worker in workers) > 0
    committed = {*worker.last.values() for worker in workers}
    for path in FILES:
        text = (repo / path).read_text()
        assert text == "base\n" or text in committed or any(text in worker._mine.values() for worker in workers)


def test_a_commit_noticed_late_does_not_release_the_next_edits_claim(box: Box, repo: Path) -> None:
    box.done("git", "config", "synapse.guard.share", "false", cwd=repo)
    ana, ben = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    ana.write("src/a.py", "first\n")
    busy = repo / ".git/sequencer"  # the hub reads no commit while Git seems to be at work
    busy.mkdir()
    box.done("git", "commit", "-qam", "first", cwd=repo, env=ana.shell_env)
    assert not ana.begin_edit(repo / "src/a.py").refusal
    busy.rmdir()
    assert ana.name in ben.begin_edit(repo / "src/a.py").refusal


def test_a_pending_command_is_not_credited_with_a_similar_edit(box: Box, repo: Path) -> None:
    box.write("src/a.py", "limit = 12\n", cwd=repo)
    box.done("git", "commit", "-qam", "limit", cwd=repo)
    waiting, editing = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert waiting.begin_command("echo retries = 18 > src/a.py").ok
    with editing.calling("Write", file_path=str(repo / "src/a.py")):
        box.write("src/a.py", "limit = 18\n", cwd=repo)
    waiting.event("PostToolBatch")
    box.done("git", "commit", "-qam", "mine", cwd=repo, env=editing.shell_env)


@pytest.mark.parametrize("states", [["limit = 30\n"], ["", "limit = 30\n"]])
def test_a_pending_command_is_not_credited_with_a_user_amended_edit(box: Box, repo: Path, states) -> None:
    """The user changes the other agent's edit in its permission dialog. It stays that agent's edit."""
    file = box.write("src/a.py", "limit = 12\n", cwd=repo)
    box.done("git", "commit", "-qam", "limit", cwd=repo)
    waiting, editing = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    assert waiting.begin_command("echo limit = 18 > src/a.py").ok
    with editing.calling("Edit", file_path=str(file), old_string="limit = 12", new_string="most = 20"):
        for text in states:
            file.write_text(text)
            box.synapse("diff")  # has the hub record it
    waiting.event("PostToolBatch")
    assert "# you" not in box.done("synapse-git", "diff")
    assert "+limit = 30" in box.done("synapse-git", "diff", editing.name)
