"""Fixtures for tests of agents' commands: a shared hub, and a template repository that each test copies."""

import shutil
from collections.abc import Iterator
from itertools import count
from pathlib import Path

import pytest

from synapse_git.agents import agent_names
from synapse_git.client import hub_client
from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import Box

FREE = ""
_NUMBERS = count()


@pytest.fixture(scope="module")
def box(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Box]:
    """One account and one hub for the whole module, with the agent hooks in the user's configuration."""
    with Box(tmp_path_factory.mktemp("commands")) as made:
        made.env[ATTENDED] = "1"
        made.cwd = made.init("pattern")
        (made.cwd / ".gitignore").write_text("*.log\n.env\nbuild/\n")
        made.done("git", "add", ".")
        made.done("git", "commit", "-qm", "second")
        made.done("git", "branch", "side")
        made.done("synapse-git", "install")
        made.done("synapse-git", "agents", "install", "claude", "--user")
        yield made


@pytest.fixture
def unknown_reader(box: Box, monkeypatch: pytest.MonkeyPatch) -> None:
    """Leave it unknown whether a user sees the prompts, so that questions include the agent's advice."""
    monkeypatch.delitem(box.env, ATTENDED)


reads_advice = pytest.mark.usefixtures("unknown_reader")


@pytest.fixture
def repo(box: Box) -> Iterator[Path]:
    """A fresh copy of the template repository. Sessions and claims are ended after the test."""
    root = box.home / f"repo{next(_NUMBERS)}"
    shutil.copytree(box.home.parent / "work/pattern", root)
    yield root
    for session in agent_names.sessions(box.env):  # each that goes on makes the hub slower for all later tests
        if not session.is_over():
            SimulatedAgent(box, root, session.id, program=session.name.partition("-")[0]).end_session()
    for held in hub_client.claims(box.env):
        task = {"task_id": held["task_id"], "namespace": held["namespace"], "agent": held["owner"]}
        hub_client.command(box.env, "/v2/release", task)
    _remove_ignored_files(box, root)
    root.rename(f"{root}-done")  # or it would be watched to the end of the module


def _remove_ignored_files(box: Box, root: Path) -> None:
    """Remove ignored files, and have the hub record that now.

    Otherwise a later test's agent with the same name would be notified of a loss.
    """
    if box.git("clean", "-fdX", cwd=root).out:
        box.synapse("diff", cwd=root)  # has the hub record it


def sh(box, repo, line):
    """Run ``line`` as if the user had typed it, and return its output.

    It runs as an orphan process, since children of the test's process count as an agent's.
    """
    ended = box.run("bash", "-c", 'exec 3> >(cat; bash -ec "$0" && printf done)', line, cwd=repo)
    assert ended.out.endswith("done"), ended.text
    return ended.out.removesuffix("done")


def verdicts(agent, *commands):
    """Return the guard's decision for each command, without running any."""
    return [agent.dry_run(command).decision for command in commands]


def way(text, label):
    """The command that a refusal suggests on the line that starts with ``label``."""
    (line,) = [line for line in text.splitlines() if line.startswith(label)]
    return line.partition(":  ")[2]
