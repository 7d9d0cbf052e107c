"""Simulates a normal day: two agents and a user do ordinary things in random order.

They work in one checkout and two worktrees. The oracle does not look at the hub's claims. Every line that anybody
writes is unique, so the files and commits alone show whether uncommitted work was lost or went into somebody else's
commit. The oracle also detects needless refusals, and a branch that is switched while others work on it.
"""

import json
import random
import re
import shutil
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from synapse_git.client import hub_client
from tests.faults import scale
from tests.faults.scale import long_only
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.box import Box
from tests.support.waiting import until

STEPS = scale.times(40, 1500)
SEEDS = range(scale.times(1, 8))
FILES = ("src/a.py", "src/b.py", "src/c.py", "docs/guide.md", "notes.txt")
WITHIN_S = 8.0
PERSON = "person"


def _start(box: Box, session: str, root: Path) -> SimulatedAgent:
    return SimulatedAgent.started(box, root, session, route=OwnProcess, batches=False)


class Line(NamedTuple):
    """An uncommitted line that ``owner`` wrote into the file ``path`` of the checkout ``root``.

    Attributes:
        claimed: The writer's session has not crashed since.
        left_at: The value of `Day.number` when that session ended for good.
    """

    owner: str
    root: Path
    path: str
    claimed: bool = True
    left_at: int | None = None


class Day:
    """Performs random steps, and checks after each that no work is lost or committed by the wrong writer."""

    def __init__(self, box: Box, root: Path, seed: int, within_s: float = WITHIN_S) -> None:
        self.box = box
        self.choose = random.Random(seed)
        self.within_s = within_s
        self.roots = [root, *(root.parent / f"{root.name}-{name}" for name in ("one", "two"))]
        for number, place in enumerate(self.roots[1:]):
            box.done("git", "worktree", "add", "-q", "-b", f"side{number}", place, cwd=root)
        self.number = 0
        self.agents: dict[str, SimulatedAgent] = {}
        self.unfinished: dict[str, Line] = {}
        self.known = set(box.done("git", "rev-list", "--all", cwd=root).split())
        self.made_by: dict[str, str] = {}
        self.began_at: dict[str, int] = {}
        self.log: list[str] = []

    def agent(self, who: str) -> SimulatedAgent:
        if who not in self.agents:
            self.number += 1
            self.began_at[who] = self.number
            place = self.roots[0] if self.choose.random() < 0.7 else self.roots[1 if who == "s1" else 2]
            self.agents[who] = _start(self.box, f"{self.roots[0].name}-{who}-{self.number}", place)
        return self.agents[who]

    def step(self) -> None:
        """Let a random participant do a random action, and check the result."""
        who = self.choose.choice((PERSON, "s1", "s2"))
        act = self.choose.choice(self.PERSONS if who == PERSON else self.AGENTS)
        act(self, who)
        self.check(who)

    def others(self, who: str, root: Path, path: str = "") -> list[Line]:
        """Unfinished work of others in a checkout, or in one file of it."""
        return [
            line
            for line in self.unfinished.values()
            if line.owner != who and line.root == root and path in ("", line.path)
        ]

    def runs(self, who: str, command: str) -> bool:
        """Run ``command`` as an agent, and return false if the guard refuses it.

        In the command, {} stands for the agent's commit message. If nobody else has work at stake, the guard may refuse
        only briefly, and the command is retried.
        """
        agent = self.agent(who)
        command = command.format(f"by-{who}")
        self.log.append(f"{who} in {agent.cwd.name}: {command}")
        patience = time.monotonic() + self.within_s
        while denied := agent.run(command, check=False).refusal:
            if self.others(who, agent.cwd) or ("--amend" in command and self.on_anothers_commit(who)):
                self.log.append(f"  refused: {denied.splitlines()[0]}")
                return False
            assert time.monotonic() < patience, f"refused for nothing: {denied} {self.told()}"
            time.sleep(0.2)
        return True

    def on_anothers_commit(self, who: str) -> bool:
        """Was the last commit made by another agent, which is still in that checkout?"""
        root = self.agents[who].cwd
        maker = self.made_by.get(self.box.done("git", "rev-parse", "HEAD", cwd=root).strip(), PERSON)
        return maker != who and maker in self.agents and self.agents[maker].cwd == root

    def told(self) -> str:
        """Return the last steps, for an assertion's message."""
        return "after\n" + "\n".join(self.log[-12:])

    # ---- a person ----

    def edits(self, who: str) -> None:
        """The user appends a line to a file in which nobody else has uncommitted work."""
        root = self.choose.choice(self.roots)
        if files := [path for path in FILES if not self.others(who, root, path)]:
            path = self.choose.choice(files)
            self.log.append(f"{who} edits {path} in {root.name}")
            with (root / path).open("a") as file:
                file.write(self.line(who, root, path) + "\n")

    def line(self, who: str, root: Path, path: str) -> str:
        self.number += 1
        self.unfinished[f"line-{self.number}."] = Line(who, root, path)
        return f"line-{self.number}."

    def git(self, who: str) -> None:
        """The user runs a Git command, which is never refused. A failed merge or cherry-pick is aborted."""
        root = self.choose.choice(self.roots)
        command = self.choose.choice(
            (
                *("git commit -qam 'by person'",) * 3,
                "git add -A && git commit -qm 'by person' -- src docs",
                "git stash -q && git stash pop -q",
                "git switch -q -c topic$RANDOM",
                "git merge -q -m 'by person' side0 || git merge --abort",
                "git cherry-pick side1 || git cherry-pick --abort",
            )
        )
        self.log.append(f"{who} in {root.name}: {command}")
        ended = self.box.run("bash", "-c", command, cwd=root)
        assert "refused" not in ended.err, f"a person is refused: {ended.err} {self.told()}"

    # ---- an agent ----

    def writes(self, who: str) -> None:
        """The agent appends a line to a random file. The guard must refuse if another agent works on that file."""
        agent, path = self.agent(who), self.choose.choice(FILES)
        others = self.others(who, agent.cwd, path)
        if any(line.owner == PERSON or not line.claimed for line in others):
            # The guard may allow this write on request, and the work then stays that of the first writer.
            return
        text, patience = f"line-{self.number + 1}.", time.monotonic() + self.within_s
        self.log.append(f"{who} writes {path} in {agent.cwd.name}")
        while denied := agent.append(str(agent.cwd / path), text, check=False).refusal:
            if others:
                return
            assert time.monotonic() < patience, f"refused for nothing: {denied} {self.told()}"
            time.sleep(0.2)
        assert not others, f"{who} was let into the file of {others[0].owner} {self.told()}"
        self.line(who, agent.cwd, path)

    def commits(self, who: str) -> None:
        """The agent commits all changes, as agents often do, or names only the files that it wrote."""
        root = self.agent(who).cwd
        own = " ".join(
            sorted({line.path for line in self.unfinished.values() if (line.owner, line.root) == (who, root)})
        )
        named = (f"git add {own}; git commit -qm {{0}} -- {own}", f"git commit -qm {{0}} -- {own}") if own else ()
        self.runs(who, self.choose.choice(("git add -A && git commit -qm {0}", "git commit -qam {0}", *named)))

    def throws_away(self, who: str) -> None:
        """The agent discards all changes. Unless the guard refuses, the oracle forgets the agent's own lines."""
        if self.runs(who, self.choose.choice(("git reset -q --hard", "git checkout -q -- .", "git restore ."))):
            root = self.agents[who].cwd
            self.unfinished = {
                text: line for text, line in self.unfinished.items() if (line.owner, line.root) != (who, root)
            }

    def uses_git(self, who: str) -> None:
        """The agent runs a command that moves HEAD or changes files, but loses none of its own work."""
        commands = (
            "git stash -q && git stash pop -q",
            "git stash push -qu; git stash pop -q",
            "git switch -q -c topic$RANDOM",
            "git rebase -q side0 --autostash || git rebase --abort",
            "git merge -q -m {0} side1 || git merge --abort",
            "git commit -q --amend --no-edit --allow-empty",
            "sed -i s/base/BASE/ $(git diff --name-only) /dev/null",
            "git clean -fdq",
        )
        root = self.agent(who).cwd
        before = self.box.done("git", "branch", "--show-current", cwd=root)
        self.runs(who, self.choose.choice(commands))
        if any(line.owner != PERSON and line.claimed for line in self.others(who, root)):  # another agent
            now = self.box.done("git", "branch", "--show-current", cwd=root)
            assert now == before, f"{who} has switched the branch under others {self.told()}"

    def crashes(self, who: str) -> None:
        """The agent's session dies without any hook.

        Either the session resumes, or its uncommitted work goes to the user or a later session.
        """
        if agent := self.agents.pop(who, None):
            self.log.append(f"{who} crashes")
            name = agent.name
            agent.exit(suddenly=True)
            heir = who if self.choose.random() < 0.5 else PERSON
            for text, line in self.unfinished.items():
                if line.owner == who:
                    self.unfinished[text] = line._replace(
                        owner=heir, claimed=False, left_at=None if heir == who else self.number
                    )
            if heir == who:
                self.agents[who] = _start(self.box, agent.session, agent.cwd)
            else:
                until(lambda: all(claim["owner"] != name for claim in hub_client.claims(self.box.env)))

    PERSONS: tuple[Callable[[Any, str], None], ...] = (edits, edits, git)
    AGENTS: tuple[Callable[[Any, str], None], ...] = (
        *(writes, writes, writes, writes, writes, writes, commits, commits, commits),
        *(throws_away, uses_git, uses_git, uses_git, crashes),
    )

    # ---- what must hold ----

    def check(self, who: str) -> None:
        """Assert that each uncommitted line is still in its file, or was committed by somebody entitled to it.

        That is its writer, the user, or a session that began after the writer's had ended.
        """
        now = set(self.box.done("git", "rev-list", "--all", cwd=self.roots[0]).split())
        if new := now - self.known:
            self.known |= now
            self.made_by |= dict.fromkeys(new, who)
            shown = self.box.done("git", "show", "-m", "--format=%x00%s", "-U0", *new, cwd=self.roots[0])
            for commit in shown.split("\0")[1:]:
                author, _, changes = commit.partition("\n")
                for text in re.findall(r"^\+(line-\d+\.)$", changes, re.MULTILINE):
                    if line := self.unfinished.pop(text, None):
                        allowed = author in ("by person", f"by-{line.owner}") or who in (PERSON, line.owner)
                        inherited = line.left_at is not None and self.began_at.get(who, 0) > line.left_at
                        assert allowed or inherited, f"{text} of {line.owner} went into a commit {author} {self.told()}"
        for text, line in self.unfinished.items():
            file = line.root / line.path
            there = file.exists() and f"{text}\n" in file.read_text()
            assert there, f"{text} of {line.owner} is gone from {line.path} in {line.root.name} {self.told()}"

    def end(self) -> None:
        for agent in self.agents.values():
            agent.exit()


@pytest.fixture(scope="module")
def box(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Box]:
    """One account and one hub for all tests, with Claude Code's hooks in the user's settings."""
    with Box(tmp_path_factory.mktemp("day")) as made:
        made.cwd = made.init("pattern")
        for file in FILES:
            made.write(file, "base\n")
        made.done("git", "add", ".")
        made.done("git", "commit", "-qm", "base")
        made.done("synapse-git", "install")
        made.done("synapse-git", "agents", "install", "claude", "--user")
        yield made


@pytest.fixture
def place(box: Box, request: pytest.FixtureRequest) -> Path:
    """A guarded repository."""
    root = box.home / re.sub(r"\W", "-", request.node.name.removeprefix("test_"))
    shutil.copytree(box.cwd, root)
    return root


@pytest.mark.parametrize("seed", SEEDS)
def test_two_agents_and_a_user_lose_no_work(box: Box, place: Path, seed: int) -> None:
    """No uncommitted work is lost or ends in another's commit, and committed work blocks nobody."""
    day = Day(box, place, seed)
    try:
        for _ in range(STEPS):
            day.step()
    finally:
        day.end()


def test_a_single_agent_and_its_user_are_never_blocked(box: Box, place: Path) -> None:
    """The agent edits, stashes and switches branches, and either of the two commits."""
    agent = _start(box, "alone", place)
    try:
        for number in range(scale.times(4, 40)):
            assert agent.append(f"src/new{number % 3}.py", f"line {number}").ok
            assert not agent.run("sed -i s/line/LINE/ src/new*.py; echo 1 >generated", check=False).refusal
            if number % 3 == 0:
                box.done("git", "add", "-A", cwd=place)
                box.done("git", "commit", "-qm", "by person", cwd=place)
            else:
                found = agent.run(f"git add -A && git commit -qm {number} || git status --short", check=False)
                assert found.refusal == "" and "refused" not in found.text, found
            cleaned = agent.run("git stash -q; git stash pop -q; git reset -q --hard; git clean -fdq", check=False)
            assert not cleaned.refusal
            assert not agent.run(f"git switch -q -c topic{number}", check=False).refusal
    finally:
        agent.exit()


def test_a_users_commit_releases_the_agents_explicit_file_claim(box: Box, place: Path) -> None:
    """A claimed directory stays claimed. The agent is notified of both committed files."""
    agent = _start(box, "by name", place)
    try:
        assert agent.run("synapse-git claim src notes.txt && echo | tee src/a.py notes.txt", check=False).status == 0
        box.done("git", "commit", "-qam", "reviewed", cwd=place)
        assert "has committed notes.txt, src/a.py" in agent.run("true", check=False).text
        assert [one["paths"] for one in box.synapse("status", "--json", cwd=place).json()["claims"]] == [["src"]]
    finally:
        agent.exit()


@long_only
def test_the_oracle_detects_a_guard_that_allows_everything(box: Box, place: Path) -> None:
    """Without the guard somebody's work is lost, or ends in another's commit, within a day."""
    box.done("synapse-git", "uninstall", cwd=place)
    day = Day(box, place, 0)
    with pytest.raises(AssertionError, match=r"is gone from|went into|let into|under others"):
        for _ in range(600):
            day.step()
    day.end()


@long_only
def test_the_oracle_detects_a_guard_that_refuses_everything(box: Box, place: Path) -> None:
    """An agent that is denied a free file is reported as needlessly refused."""
    settings = box.home / ".claude/settings.json"
    before = settings.read_text()
    denial = {"permissionDecision": "deny", "permissionDecisionReason": "no"}
    answer = json.dumps({"hookSpecificOutput": {"hookEventName": "PreToolUse", **denial}})
    hooks = {"PreToolUse": [{"hooks": [{"type": "command", "command": f"echo '{answer}'"}]}]}
    settings.write_text(json.dumps({"hooks": hooks}))
    day = Day(box, place, 0, within_s=0.5)
    with pytest.raises(AssertionError, match="refused for nothing"):
        for _ in range(60):
            day.step()
    day.end()
    settings.write_text(before)
