"""Tests what a plain claim does in the repository's other worktrees."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent


@pytest.fixture
def linked(box, repo):
    path = box.home / "linked"
    box.done("git", "worktree", "add", "-q", str(path))
    return path


def agent_in(box, worktree):
    return SimulatedAgent.started(box, worktree)


def test_the_users_claim_needs_one_approval_in_another_worktree(box, repo, linked):
    box.done("synapse-git", "claim", "src", "-t", "mine")
    agent = agent_in(box, linked)
    assert "That is your user" in agent.heard_by_next_call()
    assert "has claimed src (task mine)" in agent.append("src/a.py", check=False).question
    assert "has claimed src" in agent.run("echo more >>src/b.py", check=False).question
    assert not agent.write("free.py", "free\n").question
    assert agent.append("src/a.py", yes=True).question
    assert not agent.run("echo more >>src/b.py && git commit -qam approved").question


def test_committing_what_a_script_wrote_needs_approval_in_another_worktree(box, repo, linked):
    box.done("synapse-git", "claim", "src")
    agent = agent_in(box, linked)
    agent.run_script("echo unseen >>src/a.py")
    assert "has claimed src" in agent.run("git commit -qam unseen", check=False).question
    assert not agent.run("git restore src/a.py").question


def test_an_agent_without_hooks_cannot_commit_the_users_claimed_file(box, repo, linked):
    box.done("synapse-git", "claim", "src")
    box.write("src/a.py", "by an agent\n", cwd=linked)
    ended = box.run("git", "commit", "-qam", "unasked", cwd=linked, env={"CODEX_THREAD_ID": "t1"})
    assert ended.code != 0 and "has claimed src" in ended.text
    box.done("git", "commit", "-qam", "by a script", agent="ana", cwd=linked)


@pytest.mark.parametrize(
    "update", ["merge -q --no-edit main", "rebase -q main", "cherry-pick main", "pull -q --no-rebase --no-edit . main"]
)
def test_an_agent_takes_in_the_users_commits_without_a_question(box, repo, linked, update):
    box.done("synapse-git", "claim", "src")
    box.done("sh", "-c", "echo mine >>src/a.py && git commit -qam mine")
    agent = agent_in(box, linked)
    agent.write("free.py", "free\n")
    agent.run("git add free.py && git commit -qm free")
    assert not agent.run(f"git {update}").question
    assert "mine" in (linked / "src/a.py").read_text()


@pytest.mark.parametrize("claim", ["--whole-worktree", ".", "src --agent ana", "--name src"])
def test_other_claims_ask_nothing_in_another_worktree(box, repo, linked, claim):
    box.done("synapse-git", "claim", *claim.split())
    assert not agent_in(box, linked).append("src/a.py").question


def test_the_users_claim_asks_nothing_in_another_repository(box, repo):
    box.done("synapse-git", "claim", "src")
    other = box.home / "other"
    box.done("git", "clone", "-q", str(repo), str(other))
    box.done("synapse-git", "install", cwd=other)
    assert not agent_in(box, other).append("src/a.py").question


def test_both_holders_and_status_tell_of_an_overlap_once(box, repo, linked):
    box.done("synapse-git", "claim", "src", "-t", "tokens", "--note", "expiry of tokens", agent="ana")
    box.done("synapse-git", "claim", "docs", "-t", "guide", agent="ben", cwd=linked)
    assert "overlap" not in box.done("synapse-git", "status")
    for _ in range(2):
        second = box.synapse("claim", "src/a.py", "-t", "form", "--note", "remember me", agent="ben", cwd=linked)
        assert f'ana also holds src/a.py, in {repo}: "expiry of tokens"' in second.err
    inbox = box.done("synapse-git", "inbox", agent="ana")
    assert inbox.count("a claim on src/a.py") == 1 and 'by ben: "remember me"' in inbox
    assert "overlap: src/a.py, claimed by ana and ben" in box.done("synapse-git", "status")


def test_the_parent_hears_that_its_subagents_claim_overlaps(box, repo, linked):
    box.done("synapse-git", "claim", "src/a.py", "--note", "expiry of tokens", agent="ana")
    parent = agent_in(box, linked)
    subagent = SimulatedAgent(box, linked, parent.session)
    subagent.in_every_payload = {"agent_id": "a1", "agent_type": "general-purpose"}
    assert "expiry of tokens" in subagent.run("synapse-git claim src/a.py").text
    heard = parent.heard_by_next_call()
    assert "a claim on src/a.py" in heard and "expiry of tokens" in heard


def test_the_users_run_asks_nothing_in_another_worktree(box, repo, linked):
    edit = f"cd {linked} && echo more >>src/a.py && CODEX_THREAD_ID=t1 git commit -qam more"
    box.done("synapse-git", "run", "src", "--", "sh", "-c", edit)
