"""An agent in a worktree hears how far it is behind, and how to finish in one call."""

import pytest

from tests.hub.guard.commanding import box, repo, sh
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]

REMOTE = "git clone -q --bare . .git/up; git remote add origin $PWD/.git/up; git fetch -q"
THEIRS = "git -C .git/up update-ref refs/heads/main $(git -C .git/up commit-tree -p main -m theirs main^{tree})"
STEPS = "git add FILES && git commit -m MESSAGE && synapse-git land --rebase"


def started_in_worktree(box, repo, before, options="-b task", start=""):
    sh(box, repo, f"{before}; git worktree add -q {options} {repo}-tree {start}")
    return SimulatedAgent.started(box, repo.with_name(f"{repo.name}-tree"))


@pytest.mark.parametrize(
    ("before", "line"),
    [
        (REMOTE, f"git fetch -q; {STEPS} origin/main && TESTS"),
        (f"{REMOTE}; git remote rename origin up", f"git fetch -q up; {STEPS} up/main && TESTS"),
        (f"{REMOTE}; git config branch.autoSetupMerge always", f"git fetch -q origin; {STEPS} origin/main && TESTS"),
        ("true", f"{STEPS} main && TESTS"),
    ],
)
def test_the_greeting_names_the_real_base_once_for_each_context(box, repo, before, line):
    agent = started_in_worktree(box, repo, before)
    (text,) = agent.finishing_advice
    assert f"\n  {line}\n" in text and "only if asked to push" in text
    assert agent.heard_by_next_call() == ""
    agent.start_session(source="compact")
    assert agent.finishing_advice == [text, text]


@pytest.mark.parametrize(
    "before",
    [
        "git config synapse.land.by pr",
        "git config synapse.land.test true",
        "git config synapse.guard.brief false",
        "git push -q origin main:task",
        "git switch -qc lower; git commit -q --allow-empty -m lower; git push -q origin lower",
    ],
)
def test_no_rebase_is_advised_beside_land_or_for_pushed_commits(box, repo, before):
    assert not started_in_worktree(box, repo, f"{REMOTE}; {before}").finishing_advice


def test_it_hears_once_of_the_newer_of_the_fetched_and_the_local_base(box, repo):
    agent = started_in_worktree(box, repo, f"{REMOTE}; git commit -q --allow-empty -m local", start="side")
    assert "1 commit behind main. If your task needs the newer code" in agent.heard()
    assert agent.run("git fetch -q").told == ""


def test_a_fetch_is_news_only_before_the_first_edit(box, repo):
    reader = started_in_worktree(box, repo, f"{REMOTE}; {THEIRS}; git worktree add -q {repo}-writer")
    writer = SimulatedAgent.started(box, repo.with_name(f"{repo.name}-writer"))
    writer.append("src/a.py")
    assert "1 commit behind origin/main" in reader.run("git fetch -q").told
    assert writer.run("git fetch -q").told == ""
    assert SimulatedAgent.started(box, repo).heard() == ""


@pytest.mark.parametrize("options", ["--detach", "-b repro"])
def test_at_an_old_tag_it_is_not_led_to_update(box, repo, options):
    agent = started_in_worktree(box, repo, f"git tag v1; {REMOTE}; {THEIRS}; git fetch -q", options, "v1")
    assert agent.heard() == "synapse-git: This worktree is 1 commit behind origin/main."
    assert not agent.finishing_advice


def test_a_subagent_is_compared_with_its_parents_branch(box, repo):
    sh(box, repo, f"git worktree add -q {repo}-tree; git switch -qc feature; git commit -q --allow-empty -m more")
    agent = SimulatedAgent.started(box, repo)
    agent.cwd, agent.in_every_payload = repo.with_name(f"{repo.name}-tree"), {"agent_id": "helper"}
    assert "1 commit behind feature" in agent.run("true").told
    assert not agent.finishing_advice


def test_a_rejected_push_gets_the_command_of_the_greeting(box, repo):
    agent = started_in_worktree(box, repo, REMOTE)
    push = "git commit -q --allow-empty -m mine && git push -q origin HEAD:main"
    assert "--rebase" not in agent.run(push, yes=True).told
    sh(box, repo, THEIRS)
    told = agent.run(push, yes=True, check=False).told
    assert "git fetch -q; synapse-git land --rebase origin/main && TESTS" in told


@pytest.mark.parametrize(("start", "base"), [("origin/main", "origin/main"), ("main^", "main"), ("main", "main")])
def test_finishing_brings_no_unpushed_commits_to_a_branch_that_has_none(box, repo, start, base):
    unpushed = "git commit -q --allow-empty -m one; git commit -q --allow-empty -m two"
    (text,) = started_in_worktree(box, repo, f"{REMOTE}; {unpushed}", start=start).finishing_advice
    assert f"{STEPS} {base} && TESTS" in text


def test_in_a_fork_the_base_is_on_the_remote_that_the_branch_tracks(box, repo):
    fork = f"{REMOTE}; {THEIRS}; git remote add upstream $PWD/.git/up; git fetch -q upstream"
    agent = started_in_worktree(box, repo, fork, start="upstream/main")
    assert f"git fetch -q upstream; {STEPS} upstream/main && TESTS" in agent.finishing_advice[0]
    sh(box, repo, THEIRS)
    assert "1 commit behind upstream/main" in agent.run("git fetch -q").told


def test_no_rebase_on_main_is_advised_for_a_branch_from_an_unpushed_feature(box, repo):
    agent = started_in_worktree(box, repo, f"{REMOTE}; git switch -qc feature; git commit -q --allow-empty -m lower")
    assert not agent.finishing_advice


def test_a_sibling_that_also_began_at_an_unpushed_main_does_not_prevent_the_advice(box, repo):
    diverged = f"{REMOTE}; {THEIRS}; git fetch -q; git commit -q --allow-empty -m mine; git branch sibling"
    assert started_in_worktree(box, repo, diverged).finishing_advice
