"""Calls are checked although a treeless clone lacks the trees of the commits that it has only fetched."""

import pytest

from synapse_git.repo import git, partial_clones
from tests.hub.guard.commanding import box, repo, sh
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]


@pytest.fixture
def agent(box, repo):
    """An agent with a commit of its own. The remote's main has two other commits, whose trees are not downloaded."""
    sh(
        box,
        repo,
        f"""
        git clone -q . {repo}-remote && git remote add origin file://{repo}-remote
        (cd {repo}-remote && git config uploadpack.allowFilter true
         for n in 1 2; do echo $n >theirs$n && git add . && git commit -qm theirs; done)
        git fetch -q --filter=tree:0 origin
    """,
    )
    agent = SimulatedAgent.started(box, repo)
    agent.append("src/a.py")
    assert agent.run("git commit -qam mine").ok
    return agent


@pytest.mark.parametrize(
    "call",
    [
        "git reset -q --soft origin/main && git commit -qm squashed",
        "git reset -q origin/main && git add -A && git commit -qm squashed",
    ],
)
def test_a_squash_onto_a_newer_base_is_checked_and_its_commit_refused(agent, call):
    squashed = agent.run(call, check=False)
    assert squashed.was_checked
    assert "it would take out changes" in squashed.text


def test_calls_are_checked_after_a_reset_whose_merge_base_is_not_downloaded(box, repo, agent):
    sh(box, repo, f"cd {repo}-remote && git switch -qc fork HEAD~ && touch forked && git add . && git commit -qm fork")
    sh(box, repo, "git fetch -q origin")
    agent.run("git switch -qc topic origin/main")
    assert agent.dry_run("git branch kept && git reset -q --hard origin/fork").was_checked
    agent.shell("git branch kept && git reset -q --hard origin/fork")
    assert agent.run("git commit -q --allow-empty -m next").was_checked


@pytest.mark.parametrize(
    "call", ["git reset --hard origin/main", "git reset --soft origin/main && git restore --staged --worktree ."]
)
def test_a_reset_that_drops_the_users_commit_asks_the_user(box, repo, agent, call):
    sh(box, repo, "echo mine >>src/b.py && git commit -qam users")
    assert agent.dry_run(call).question


def test_a_squash_onto_the_merge_base_passes(agent):
    squashed = agent.run("git reset -q --soft origin/main~2 && git commit -qm squashed")
    assert squashed.was_checked and squashed.ok


def test_a_forced_push_over_fetched_commits_asks_the_user(agent):
    assert agent.dry_run("git push -f origin HEAD:main").question


def test_undo_follows_a_rename_through_commits_that_are_not_downloaded(box, repo, agent):
    sh(
        box,
        repo,
        f"""
        (cd {repo}-remote && git pull -q --no-rebase --no-edit {repo} main
         git mv src/a.py src/renamed.py && git commit -qm renamed
         for n in 1 2; do echo more >>theirs$n && git commit -qam more; done)
        git pull -q --ff-only origin main
        synapse-git undo claude-1 --last --committed
    """,
    )
    assert sh(box, repo, "git status --short").split() == ["M", "src/renamed.py"]


def test_a_timeout_is_not_taken_for_a_missing_object(repo, agent):
    with pytest.raises(git.GitTimeout), partial_clones.skipping_missing_objects(f"{repo}/.git"), git.deadline(0):
        git.output(str(repo), "-c", "alias.wait=!sleep 60", "wait")
