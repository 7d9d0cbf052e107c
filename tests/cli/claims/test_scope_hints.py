"""If a claim reaches less far than the user may expect, the output says which command widens it."""

import shutil

import pytest

from tests.simulated_agent.agent import SimulatedAgent


def test_check_and_claim_name_the_holder_in_another_worktree(box, repo):
    linked = box.home / "linked"
    box.done("git", "worktree", "add", "-q", str(linked))
    box.done("synapse-git", "claim", "src", agent="ana")
    assert box.synapse("check", "docs", agent="ben", cwd=linked).err == ""
    assert box.synapse("check", "src", agent="ana", cwd=linked).err == ""
    for command in ("check", "claim"):
        ended = box.synapse(command, "src/a.py", agent="ben", cwd=linked)
        assert ended.code == 0
        assert f"holds src/a.py, in {repo}" in ended.err
        assert "--shared" in ended.err


def test_claim_suggests_shared_if_there_is_another_worktree(box, repo):
    linked = box.home / "linked"
    assert box.synapse("claim", "docs").err == ""
    box.done("git", "worktree", "add", "-q", str(linked))
    for cwd in (repo, linked):
        said = box.synapse("claim", "src/a.py", cwd=cwd).err
        assert "stops only your agents" in said and "--shared" in said
        said = box.synapse("claim", "src/c.py", agent="ben", cwd=cwd).err
        assert "counts only in this worktree" in said and "--shared" in said
    for line in ("claim --shared src/b.py", "claim --name issue-1", "run docs -- true"):
        assert box.synapse(*line.split(), agent="ana", cwd=linked).err.count("only in this worktree") == 0
    shutil.rmtree(linked)
    assert "--shared" not in box.synapse("claim", "docs").err


def test_the_users_shared_claim_blocks_an_agent_in_another_worktree(box, repo):
    linked = box.home / "linked"
    box.done("git", "worktree", "add", "-q", str(linked))
    box.done("synapse-git", "claim", "src", "--shared", "--ttl", "30d")
    box.cwd = linked
    agent = SimulatedAgent.started(box)
    before = (linked / "src/a.py").read_text()
    assert "The user has claimed src" in agent.write("src/a.py", "by the agent\n", check=False).reason
    agent.write("free.py", "by the agent\n")
    assert (linked / "src/a.py").read_text() == before and (linked / "free.py").exists()


def test_a_claim_inside_a_shared_run_is_not_warned_of_that_run(box, repo):
    inner = ("synapse-git", "claim", "src", "--agent", "ben")
    ended = box.synapse("run", "--shared", "src", "--", *inner)
    assert "claimed src" in ended.out
    assert "is held by" not in ended.err


@pytest.mark.parametrize("text", ['[namespaces."acme/api"]\nowner = "desk"', 'namespaces = ["acme/api"]'])
def test_a_namespaces_key_in_synapse_toml_suggests_team_init(box, repo, text):
    box.write(".synapse.toml", text)
    said = box.synapse("status").text
    assert "synapse-git team init" in said
    assert "Upgrade" not in said
