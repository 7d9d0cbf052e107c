"""Tests that the user's files, which an agent has staged, are unstaged when it gives up its refused commit."""

import pytest

from synapse_git.client.hook_protocol import ATTENDED

COMMIT = "git commit -qm all"


def status(box):
    return box.done("git", "status", "--porcelain", "--", ":!src/a.py")


@pytest.fixture
def agent(box, claude):
    """An agent that has changed one file. The user has changed another, and added a third."""
    agent = claude("one")
    box.write("docs/guide.md")
    box.write("my [notes].txt")
    agent.append("src/a.py")
    return agent


def sweep(agent):
    """Stage everything, and try a commit, which needs approval."""
    agent.run("git add -A")
    assert agent.run(COMMIT, check=False).question


def test_the_index_is_as_before_when_the_agent_commits_only_its_part(box, agent):
    box.done("sh", "-c", "echo a >staged; git add staged; echo b >intended; git add -N intended; rm src/b.py")
    before = status(box)
    sweep(agent)
    box.stop_hub()
    assert "were unstaged" in agent.run("git commit -qm own -- src/a.py").told
    assert status(box) == before


def test_an_index_entry_that_has_changed_since_stays_staged(box, agent):
    agent.env[ATTENDED] = "1"
    sweep(agent)
    box.write("docs/guide.md", "again\n")
    box.done("git", "add", "docs")
    agent.event("Stop")
    assert status(box) == 'M  docs/guide.md\n?? "my [notes].txt"\n'


def test_nothing_is_unstaged_while_approval_is_pending_or_once_given(box, agent):
    sweep(agent)
    agent.run("git status")
    agent.event("Stop")
    box.done("synapse-git", "allow")
    agent.append("src/a.py")
    agent.run(COMMIT)
    assert status(box) == ""


def test_a_file_that_the_agent_then_names_is_committed(box, agent):
    sweep(agent)
    agent.run("git --literal-pathspecs commit -qm more -- src/a.py 'my [notes].txt'")
    assert status(box) == " M docs/guide.md\n"


def test_a_refusal_by_gits_hook_is_cleaned_up_when_the_session_ends(box, agent):
    before = status(box)
    script = box.write("commit.sh", COMMIT, cwd=box.home)
    assert agent.run(f"git add -A && sh {script}", check=False).status
    agent.end_session()
    assert status(box) == before
