"""A user who expects a claim to reach further than it does is told which command makes it so."""

import pytest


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


def test_a_claim_inside_a_shared_run_is_not_warned_of_that_run(box, repo):
    inner = ("synapse-git", "claim", "src", "--agent", "ben")
    ended = box.synapse("run", "--shared", "src", "--", *inner)
    assert "claimed src" in ended.out
    assert "is held by" not in ended.err


@pytest.mark.parametrize("text", ['[namespaces."acme/api"]\nowner = "desk"', 'namespaces = ["acme/api"]'])
def test_a_namespaces_key_in_the_tracked_file_leads_to_team_init(box, repo, text):
    box.write(".synapse.toml", text)
    said = box.synapse("status").text
    assert "synapse-git team init" in said
    assert "Upgrade" not in said
