"""Test commits by two active agents whose changes share an import line or depend on each other."""

import re

import pytest

from tests.simulated_agent.agent import SimulatedAgent


@pytest.fixture
def agents(box, repo):
    box.write("m.py", "from math import floor\n\nx = 1\n\ny = 2\n\nz = 3\n")
    box.done("sh", "-c", "git add . && git commit -qm m")
    box.done("synapse-git", "agents", "install", "claude")
    both = [SimulatedAgent(box, repo, session) for session in ("s1", "s2")]
    for agent in both:
        agent.event("UserPromptSubmit", prompt="Work")
    return both


def test_an_agent_may_add_and_remove_only_its_own_names_in_a_line_of_imports(box, agents):
    one, two = agents
    one.edit("m.py", "floor", "floor, sqrt, tan")
    assert "rewrote" not in two.edit("m.py", "floor", "ceil, floor").told
    assert "claude-1" in two.edit("m.py", ", sqrt", "", check=False).refusal
    assert "claude-2" in one.edit("m.py", "ceil, ", "", check=False).refusal
    one.edit("m.py", ", tan", "")
    one.run("synapse-git commit -m one")
    assert "import floor, sqrt\n" in box.done("git", "show", "HEAD:m.py")
    two.run("synapse-git commit -m two")
    assert box.done("git", "status", "--porcelain") == ""


def test_changes_that_need_each_other_are_committed_after_the_advised_handoff(box, agents):
    one, two = agents
    one.edit("m.py", "x = 1", "def a(): b()")
    one.run("echo flask >requirements.txt")
    two.edit("m.py", "z = 3", "def b(): a()")
    joint = two.run("synapse-git commit -m x --of claude-1 --of claude-2", check=False).refusal
    single = two.run("synapse-git commit -m x", check=False).result.err
    handoff = re.search("ask claude-1 to run `(.*?)`", joint)[1]
    assert "check --wait" in single and "handoff" not in single
    assert "m.py, requirements.txt" in one.run(handoff).result.out
    assert "m.py, requirements.txt" in two.run("synapse-git commit -m x").told
    assert box.done("git", "status", "--porcelain") == ""


def test_git_commit_is_stopped_from_taking_half_of_a_rename(box, agents):
    one, two = agents
    two.run("echo 'from m import x' >use.py")
    one.run("sed -i.bak s/x/size/ m.py use.py && rm *.bak")
    stopped = two.run("git add use.py && git commit -m use", check=False).result
    assert stopped.code and "synapse-git commit" in stopped.err
    two.run("synapse-git commit -m use --turn 1")
    assert box.done("git", "show", "HEAD:use.py") == "from m import x\n"
    one.run("git commit -am rename")
    assert box.done("git", "status", "--porcelain") == ""
