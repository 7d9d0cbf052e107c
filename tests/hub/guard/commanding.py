"""A hub and a pattern repository for tests of agents' commands, and an agent that runs them."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from itertools import count
from pathlib import Path

import pytest

from synapse_git.client import hub_client
from tests.agents import answers
from tests.agents.harness import Session
from tests.box import Box

FREE = ""
_NUMBERS = count()
_AGENTS: list[Agent] = []


@pytest.fixture(scope="module")
def box(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Box]:
    """One account and one hub for all, with our hooks in the user's own configuration."""
    with Box(tmp_path_factory.mktemp("commands")) as made:
        made.cwd = made.init("pattern")
        (made.cwd / ".gitignore").write_text("*.log\n.env\nbuild/\n")
        made.done("git", "add", ".")
        made.done("git", "commit", "-qm", "second")
        made.done("git", "branch", "side")
        made.done("synapse-git", "install")
        made.done("synapse-git", "agents", "install", "claude", "--user")
        yield made


@pytest.fixture
def repo(box: Box) -> Iterator[Path]:
    """A checkout of its own, in which nothing is claimed afterwards."""
    root = box.home / f"repo{next(_NUMBERS)}"
    shutil.copytree(box.home.parent / "work/pattern", root)
    yield root
    while _AGENTS:  # each session that goes on makes the hub slower for all later tests
        _AGENTS.pop().say("SessionEnd", "end")
    for held in hub_client.claims(box.env):
        task = {"task_id": held["task_id"], "namespace": held["namespace"], "agent": held["owner"]}
        hub_client.command(box.env, "/v2/release", task)
    root.rename(f"{root}-done")  # or it would be watched to the end of the module


class Agent(Session):
    """It edits with its tool, and runs commands."""

    def __init__(self, box: Box, root: Path, name: str = "") -> None:
        super().__init__(box, "claude", name or f"s{next(_NUMBERS)}", box.home, cwd=root)
        self.env = {"CLAUDECODE": "1", "CLAUDE_CODE_SESSION_ID": self.name, "CLAUDE_CODE_SESSION_ATTENDED": "1"}
        self.verdict = ""
        _AGENTS.append(self)

    def edit(self, path: str, text: str = "mine\n") -> str:
        """Why not; '' if it is done."""
        full = self.cwd / path
        if reason := self.say("PreToolUse", "write", path=str(full)):
            return reason
        full.parent.mkdir(exist_ok=True)
        full.write_text(text)
        self.say("PostToolUse", "after", path=str(full))
        return FREE

    def check(self, command: str) -> tuple[str, str]:
        """The verdict on a command that is about to run, and its reason."""
        (ended,) = self.fire("PreToolUse", self.payload("shell", command=command), "Bash")
        answer = json.loads(ended.out or "{}").get("hookSpecificOutput", {})
        assert "additionalContext" not in answer or "not checked" not in answer["additionalContext"], answer
        self.verdict = answer.get("permissionDecision", "allow")
        return self.verdict, answer.get("permissionDecisionReason", "")

    def asks(self, command: str) -> str:
        """What is said to a command that then does nothing."""
        _, reason = self.check(command)
        if not reason:
            self.ended(command)
        return reason

    def ended(self, command: str = "true", **more: object) -> str:
        """What the agent is told once its command has run."""
        payload = self.payload("shell", command=command) | {"hook_event_name": "PostToolUse", **more}
        (ended,) = self.fire("PostToolUse", payload, "Bash")
        return answers.checked("claude", "PostToolUse", ended.out)

    def run(self, command: str, *, yes: bool = False) -> str:
        """Why not; '' if it has run to a good end. ``yes``: what the person says if asked."""
        verdict, reason = self.check(command)
        if verdict == "deny" or (verdict == "ask" and not yes):
            return reason
        self.box.done("bash", "-c", command, cwd=self.cwd, env=self.env)
        self.ended(command)
        return FREE


def sh(box, repo, line):
    """The person types ``line``. It runs as an orphan, since the children of this process count as an agent's."""
    ended = box.run("bash", "-c", 'exec 3> >(cat; bash -ec "$0" && printf done)', line, cwd=repo)
    assert ended.out.endswith("done"), ended.text
    return ended.out.removesuffix("done")


def verdicts(agent, *commands):
    return [(agent.asks(command) and agent.verdict) or "allow" for command in commands]


def way(text, label):
    """The command that a refusal suggests on the line that starts with ``label``."""
    (line,) = [line for line in text.splitlines() if line.startswith(label)]
    return line.partition(":  ")[2]
