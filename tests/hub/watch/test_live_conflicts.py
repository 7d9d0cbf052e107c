"""Agents in worktrees of their own hear of conflicts while they work."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from synapse_git.client import hub_client
from tests.box import Box
from tests.simulated_agent.agent import SimulatedAgent
from tests.waiting import until

# The hub, but a conflict is told as soon as it is found.
HASTY = """
from synapse_hub import __main__
from synapse_hub.guard.calls import worktree_notices
worktree_notices.CONFLICT_LASTS_S = 0.0
__main__.main(["run", "--detach"])
"""
LINES = "".join(f"line {number}\n" for number in range(1, 31))


def write(session: SimulatedAgent, path: str, line: int) -> str:
    """Change one line with the agent's tool; what it is told."""
    file = session.cwd / path
    assert session.begin_edit(file).text == ""
    file.write_text(file.read_text().replace(f"line {line}\n", f"{session.session}\n"))
    return session.end_edit(file).text


@pytest.fixture
def hasty(box: Box) -> Iterator[Box]:
    """A box with that hub."""
    hub = subprocess.Popen([sys.executable, "-I", "-c", HASTY], env=box.env)
    try:
        until(box.hub_pid)
        yield box
    finally:
        hub.terminate()
        hub.wait(20)


def test_both_are_told_once_of_each_file(hasty: Box) -> None:
    """Not of one that they change in different places; `status` has a line, until they agree. Main counts as well."""
    box = hasty
    box.cwd = repo = box.init()
    for name in ("near", "far"):
        box.write(name, LINES)
    box.done("git", "add", ".")
    box.done("git", "commit", "-qm", "texts")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude")
    sessions = []
    for name in ("ana", "ben"):
        box.done("git", "worktree", "add", "-q", f"../{name}")
        sessions.append(SimulatedAgent(box, repo.parent / name, name))
    ana, ben = sessions
    assert ana.start_session().text == ben.start_session().text == ""
    write(ana, "far", 3)
    write(ana, "near", 10)
    assert write(ben, "far", 25) == ""
    at_once = write(ben, "near", 10)
    until(lambda: "ana and ben conflict in near. See: synapse-git conflicts" in box.synapse("status").out)
    shown = hub_client.query(box.env, "/v2/overview").document["worktrees"]
    assert [one["paths"] for worktree in shown for one in worktree["conflicts"]] == [["near"], ["near"]]
    told = [ana.end_edit(ana.cwd / "far").text, at_once]
    assert "near will conflict when your work is merged: the same is changed on ben in" in told[0]
    assert "synapse-git send --to claude-1 TEXT" in told[1]
    assert not any("far will" in one or "far, near" in one for one in told)
    assert not any("conflict" in one.end_edit(one.cwd / "far").text for one in sessions)
    (Path(ben.cwd) / "near").write_text(LINES)
    until(lambda: "conflict" not in box.synapse("status").out)
    colleague = repo.parent / "colleague"
    box.done("git", "clone", "-q", repo, colleague)
    box.write("near", LINES.replace("line 10\n", "theirs\n"), cwd=colleague)
    box.done("git", "commit", "-qam", "the same in main", cwd=colleague)
    box.done("git", "fetch", "-q", colleague, "main:refs/remotes/origin/main")
    until(lambda: "near will conflict when your work is merged: the main branch" in ana.end_edit(ana.cwd / "far").text)
