"""Tests for claims by scripts that have no hooks, and by subagents that run in parallel."""

import re

import pytest

from tests.support.waiting import settle, until


def foreign_edits(box):
    return box.done("synapse-git", "log", "--json").count('"foreign_edit"')


def test_a_scripts_edit_is_logged_silently_but_a_revert_is_reported(box, repo):
    """Bob has no hooks, so an edit of his claimed file may be his own. He is notified once it is reverted."""
    original = (repo / "src/b.py").read_text()
    box.done("synapse-git", "claim", "src/a.py", agent="ana")
    box.done("synapse-git", "claim", "src/b.py", agent="bob")
    box.done("synapse-git", "diff")
    box.write("src/b.py", "by bob\n")
    settle(box)
    assert foreign_edits(box)
    assert "changed" not in box.done("synapse-git", "inbox", agent="bob")
    assert "somebody changed" not in box.synapse("status").text
    box.write("src/b.py", original)
    until(lambda: "the writer is unknown" in box.done("synapse-git", "inbox", agent="bob"))


def test_release_all_includes_named_claims_and_epoch_needs_one_task(box, repo):
    box.done("synapse-git", "claim", "--name", "issue-7")
    box.done("synapse-git", "claim", "src", "-t", "files")
    for words in (["issue-7", "files"], ["--all"]):
        assert box.synapse("release", *words, "--epoch", "1").code == 2
    assert "released issue-7" in box.done("synapse-git", "release", "--all")
    box.done("synapse-git", "claim", "--name", "issue-7", agent="ana")
    assert "still held" in box.done("synapse-git", "with", "db", "--", "synapse-git", "release", "--all")


@pytest.mark.parametrize("command", ["claim --name job", "commit -m part", "alone -- test -e alpha"])
def test_subagents_running_the_same_command_must_give_their_names(box, claude, command):
    """The command could be either subagent's, so it is refused. Each subagent is told its own --agent option."""
    session, line = claude("parallel"), f"synapse-git {command}"
    session.write("alpha", agent_id="alpha")
    session.write("beta", agent_id="beta")
    calls = [session.begin("Bash", {"command": line}, agent_id=who) for who in ("alpha", "beta")]
    refused = session.shell(line)
    assert refused.code == 1 and "--agent" in refused.text
    options = [re.search(r"--agent claude-1/\w+", session.end(call, failed=True).told)[0] for call in calls]
    assert options[0] != options[1]
    session.begin("Bash", {"command": line}, agent_id="beta")
    session.run(f"synapse-git {options[0]} {command}", agent_id="alpha")
    assert "?? beta" in box.done("git", "status", "--porcelain")


def test_a_command_that_replaces_its_shell_is_attributed_to_its_subagent(box, claude):
    session, line = claude("parallel"), "cd src && synapse-git commit -m part"
    session.write("src/alpha", agent_id="alpha")
    session.write("src/beta", agent_id="beta")
    session.begin("Bash", {"command": line}, agent_id="beta")
    session.begin("Bash", {"command": "sleep 1"}, agent_id="alpha")
    assert session.route.run(["bash", "-c", line], session.shell_env).code == 0
    assert box.done("git", "show", "--format=", "--name-only").split() == ["src/beta"]


def test_a_background_claim_that_outlives_its_subagent_belongs_to_the_session(claude):
    session, line = claude("parallel"), "synapse-git claim --name job"
    session.end(session.begin("Bash", {"command": line, "run_in_background": True}, agent_id="alpha"))
    session.event("SubagentStop", agent_id="alpha")
    assert f"as {session.name} until" in session.shell(line).out
