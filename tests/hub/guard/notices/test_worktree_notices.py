"""Tests the greeting of an agent in a worktree: how far it is behind, and how to finish in one call."""

import re

import pytest

from tests.hub.guard.commanding import box, repo, sh
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]

REMOTE = "git clone -q --bare . .git/up; git remote add origin $PWD/.git/up; git fetch -q"
THEIRS = "git -C .git/up update-ref refs/heads/main $(git -C .git/up commit-tree -p main -m theirs main^{tree})"
STEPS = "git add FILES && git commit -m MESSAGE && synapse-git land --rebase"


def started_in_worktree(box, repo, before, options="-b task", start="", shell="/bin/bash"):
    sh(box, repo, f"{before}; git worktree add -q {options} {repo}-tree {start}")
    return SimulatedAgent.started(box, repo.with_name(f"{repo.name}-tree"), env={"SHELL": shell})


def advised_call(greeting, tests="true", *, commits=True):
    """Return the command that the greeting advises, with its placeholders filled and its forced push added."""
    line = greeting.splitlines()[1].strip().replace("TESTS", tests)
    if not commits:
        line = line.replace("git add FILES && git commit -m MESSAGE && ", "")
    (push,) = re.findall(r"`(&& git push --force[^`]*)`", greeting)
    return f"{line.replace('FILES', 'src/a.py')} {push}"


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
    assert f"\n  set -o pipefail; {line}\n" in text and "only if asked to push" in text
    assert agent.heard_by_next_call() == ""
    agent.start_session(source="compact")
    assert agent.finishing_advice == [text, text]


@pytest.mark.parametrize(
    "before",
    [
        "git config synapse.land.by pr",
        "git config synapse.land.test true",
        "git config synapse.guard.brief false",
        "git -C .git/up branch task main; git fetch -q",
        "git switch -qc lower; git commit -q --allow-empty -m lower; git push -q origin lower lower:task",
        "git switch -qc lower; git commit -q --allow-empty -m lower; git push -q origin lower",
    ],
)
def test_no_rebase_is_advised_beside_land_or_for_commits_that_others_may_have(box, repo, before):
    assert not started_in_worktree(box, repo, f"{REMOTE}; {before}").finishing_advice


def test_lag_is_reported_once_against_the_newer_of_local_and_remote_base(box, repo):
    agent = started_in_worktree(box, repo, f"{REMOTE}; git commit -q --allow-empty -m local", start="side")
    assert agent.heard() == "synapse-git: This worktree is 1 commit behind main, which has unpushed commits."
    assert agent.run("git fetch -q").told == ""


def test_lag_after_a_fetch_is_reported_only_before_the_first_edit(box, repo):
    reader = started_in_worktree(box, repo, f"{REMOTE}; {THEIRS}; git worktree add -q {repo}-writer")
    writer = SimulatedAgent.started(box, repo.with_name(f"{repo.name}-writer"))
    writer.append("src/a.py")
    assert "1 commit behind origin/main" in reader.run("git fetch -q").told
    assert writer.run("git fetch -q").told == ""
    assert SimulatedAgent.started(box, repo).heard() == ""


@pytest.mark.parametrize("options", ["--detach", "-b repro"])
def test_a_worktree_at_an_old_tag_is_not_advised_to_update(box, repo, options):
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


@pytest.mark.parametrize(
    ("start", "base"), [("origin/main", "origin/main"), ("main^", "origin/main"), ("main", "main")]
)
def test_finishing_brings_no_unpushed_commits_to_the_branch(box, repo, start, base):
    unpushed = "git commit -q --allow-empty -m one; git commit -q --allow-empty -m two"
    (text,) = started_in_worktree(box, repo, f"{REMOTE}; {unpushed}", start=start).finishing_advice
    assert f"{STEPS} {base} && TESTS" in text
    assert ("main has unpushed commits. Before a push" in text) == (base == "main")


def test_the_advised_update_leaves_out_the_unpushed_commits_of_main(box, repo):
    unpushed = f"{THEIRS}; git pull -q origin main; git commit -q --allow-empty -m unfinished"
    agent = started_in_worktree(box, repo, f"{REMOTE}; {unpushed}", start="side")
    agent.run(agent.heard().partition("update first:  ")[2])
    assert sh(box, repo, "git rev-parse task") == sh(box, repo, "git rev-parse origin/main")


@pytest.mark.parametrize("shell", ["/bin/sh", "/usr/bin/dash", "/usr/local/bin/fish"])
def test_a_shell_without_pipefail_gets_the_line_without_it(box, repo, shell):
    (text,) = started_in_worktree(box, repo, REMOTE, shell=shell).finishing_advice
    assert f"\n  git fetch -q; {STEPS} origin/main" in text


def test_a_pipe_after_failed_tests_does_not_let_the_push_run(box, repo):
    agent = started_in_worktree(box, repo, REMOTE)
    agent.append("src/a.py")
    assert agent.run(advised_call(agent.finishing_advice[0], "false | tail -1"), check=False).status == 1
    assert sh(box, repo, "git -C .git/up branch --list task") == ""


@pytest.mark.parametrize("push_default", ["simple", "upstream"])
def test_the_advised_push_goes_to_the_branch_even_if_it_tracks_main(box, repo, push_default):
    agent = started_in_worktree(box, repo, f"{REMOTE}; git config push.default {push_default}", start="origin/main")
    agent.append("src/a.py")
    agent.run(advised_call(agent.finishing_advice[0]))
    assert sh(box, repo, "git -C .git/up log --format=%s main..task") == "MESSAGE\n"


def test_a_session_that_begins_on_a_pushed_branch_updates_it_in_one_call(box, repo):
    first = started_in_worktree(box, repo, REMOTE)
    first.append("src/a.py")
    first.run(advised_call(first.finishing_advice[0]))
    first.end_session()
    sh(box, repo, THEIRS)
    second = SimulatedAgent.started(box, first.cwd)
    second.run(advised_call(second.finishing_advice[0], commits=False))
    assert sh(box, repo, "git -C .git/up log -2 --format=%s task").split() == ["MESSAGE", "theirs"]


def test_no_forced_push_is_advised_in_a_single_branch_clone(box, repo):
    (text,) = started_in_worktree(box, repo, f"{REMOTE}; git remote set-branches origin main").finishing_advice
    assert "--force" not in text


@pytest.mark.parametrize(("before", "options"), [("true", "-b task"), (REMOTE, "-b develop")])
def test_no_forced_push_is_advised_without_a_remote_or_for_a_long_lived_branch(box, repo, before, options):
    assert "--force" not in "".join(started_in_worktree(box, repo, before, options).finishing_advice)


def test_in_a_fork_the_base_is_on_the_remote_that_the_branch_tracks(box, repo):
    fork = f"{REMOTE}; {THEIRS}; git remote add upstream $PWD/.git/up; git fetch -q upstream"
    agent = started_in_worktree(box, repo, fork, start="upstream/main")
    assert f"git fetch -q upstream; {STEPS} upstream/main && TESTS" in agent.finishing_advice[0]
    sh(box, repo, THEIRS)
    assert "1 commit behind upstream/main" in agent.run("git fetch -q").told


def test_no_rebase_on_main_is_advised_for_a_branch_from_an_unpushed_feature(box, repo):
    agent = started_in_worktree(box, repo, f"{REMOTE}; git switch -qc feature; git commit -q --allow-empty -m lower")
    assert not agent.finishing_advice


def test_a_sibling_branch_at_unpushed_main_does_not_prevent_the_advice(box, repo):
    diverged = f"{REMOTE}; {THEIRS}; git fetch -q; git commit -q --allow-empty -m mine; git branch sibling"
    assert started_in_worktree(box, repo, diverged).finishing_advice
