"""Tests that an agent needs approval to push commits that another agent has left unpushed at the end of its turn."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

ASKED = "ended its turn without pushing"


@pytest.fixture(autouse=True)
def remote(box, repo):
    box.done("sh", "-ec", "git init -q --bare -b main ../origin.git; git remote add origin ../origin.git")
    box.done("git", "push", "-qu", "origin", "HEAD:main")


def commits(agent, name):
    agent.event("UserPromptSubmit", prompt=f"add {name}")
    agent.write(f"{name}.py")
    agent.run(f"git add {name}.py && git commit -qm {name}")
    return agent


def published(box):
    return box.run("git", "-C", "../origin.git", "log", "--all", "--format=%s").out.split()


@pytest.fixture
def ana(box):
    """An agent that has committed an experiment, and has ended its turn."""
    ana = commits(SimulatedAgent.started(box), "experiment")
    ana.event("Stop")
    return ana


@pytest.fixture
def ben(box, ana):
    return commits(SimulatedAgent.started(box), "fix")


@pytest.mark.parametrize(
    "command",
    [
        "git push -q",
        "git push -q --no-verify",
        "git push -q --all",
        "git push -q origin HEAD:refs/heads/new",
        "git tag -f v1 && git push -q origin v1",
        "git push -q ../origin.git HEAD:main",
        "sh ../push.sh",
    ],
)
def test_an_idle_agents_commit_is_pushed_only_with_approval(box, ana, ben, command):
    box.write("../push.sh", "git push -q")
    refused = ben.run(command, check=False)
    assert ASKED in refused.text and f'"experiment" by {ana.name}' in refused.text and '"fix"' not in refused.text
    assert "experiment" not in published(box)
    assert ben.run(command, yes=True).confirmed
    assert "experiment" in published(box)


def test_a_commit_stays_held_back_during_its_agents_next_turn(ana, ben):
    ana.event("UserPromptSubmit", prompt="now explain the cart")
    assert ASKED in ben.dry_run("git push").question


def test_a_commit_stays_held_back_after_its_session_has_ended(ana, ben):
    ana.exit()
    assert ASKED in ben.dry_run("git push").question


def test_one_approval_covers_a_commit_that_the_same_call_rebases(box, ana, ben):
    colleague = "git clone -q ../origin.git ../other; cd ../other; git commit -q --allow-empty -m theirs; git push -q"
    box.done("sh", "-ec", colleague)
    ben.run("git pull -q --rebase")
    assert ASKED in ben.dry_run("git push").question
    box.done("sh", "-ec", "cd ../other; git commit -q --allow-empty -m newer; git push -q")
    assert ben.run("git pull -q --rebase && git push -q", yes=True).confirmed
    assert "experiment" in published(box)


def test_a_working_agents_commit_needs_no_approval(box):
    commits(SimulatedAgent.started(box), "feature")
    commits(SimulatedAgent.started(box), "fix").run("git push -q")
    assert "feature" in published(box)


def test_a_merged_branch_of_an_agent_that_has_moved_on_needs_no_approval(box):
    box.done("git", "worktree", "add", "-q", "../feature")
    ana = commits(SimulatedAgent.started(box, box.cwd.parent / "feature"), "feature")
    ana.event("Stop")
    ana.event("UserPromptSubmit", prompt="now explain the cart")
    SimulatedAgent.started(box).run("git merge -q feature && git push -q")
    assert "feature" in published(box)


@pytest.fixture
def busy_ana(ana):
    ana.event("UserPromptSubmit", prompt="now explain the cart")
    return ana


@pytest.mark.parametrize(
    ("start", "update"), [("main", "true"), ("origin/main", "git merge -q main"), ("origin/main", "git rebase -q main")]
)
def test_a_commit_on_main_stays_held_back_in_another_worktree(box, busy_ana, start, update):
    box.done("git", "worktree", "add", "-q", "--no-track", "-b", "fix", "../fix", start)
    ben = commits(SimulatedAgent.started(box, box.cwd.parent / "fix"), "fix")
    ben.run(update)
    assert ASKED in ben.run("git push -q origin fix", check=False).text
    assert "experiment" not in published(box)


@pytest.mark.parametrize("command", ["git push origin feature", "git push --all", "git push origin feature:main"])
def test_an_unmerged_commit_of_a_linked_worktree_stays_held_back(box, command):
    box.done("git", "worktree", "add", "-q", "../feature")
    ana = commits(SimulatedAgent.started(box, box.cwd.parent / "feature"), "feature")
    ana.event("Stop")
    ana.event("UserPromptSubmit", prompt="now explain the cart")
    assert ASKED in SimulatedAgent.started(box).run(command, check=False).text
    assert "feature" not in published(box)


def test_a_worktree_without_the_held_back_commit_pushes_freely(box, busy_ana):
    box.done("git", "worktree", "add", "-q", "--no-track", "-b", "fix", "../fix", "origin/main")
    commits(SimulatedAgent.started(box, box.cwd.parent / "fix"), "fix").run("git push -q origin fix")
    assert "fix" in published(box) and "experiment" not in published(box)


def test_an_earlier_sessions_commit_and_the_users_need_no_approval(box, ana):
    ana.exit()
    box.done("git", "commit", "-q", "--allow-empty", "-m", "mine")
    commits(SimulatedAgent.started(box), "fix").run("git push -q")
    assert {"experiment", "mine"} <= {*published(box)}


def test_an_agent_pushes_its_own_earlier_commit(box, ana):
    ana.event("UserPromptSubmit", prompt="now push")
    ana.run("git push -q")
    assert "experiment" in published(box)


def test_a_commit_that_is_on_another_remote_branch_needs_no_approval(box, ana):
    ana.run("git push -q origin HEAD:refs/heads/experiment")
    commits(SimulatedAgent.started(box), "fix").run("git push -q")
    assert "fix" in published(box)


def test_a_pick_of_an_amended_and_pushed_commit_needs_no_approval(box, ana):
    ana.event("UserPromptSubmit", prompt="reword it, and push")
    ana.run("git commit -q --amend -m reworded && git push -q")
    ana.event("Stop")
    ben = SimulatedAgent.started(box)
    ben.run("git switch -q -c release HEAD~1 && git cherry-pick -x main")
    ben.run("git push -q origin release")
    assert published(box).count("reworded") == 2


def test_a_dry_run_and_a_branch_without_the_commit_need_no_approval(box, ben):
    ben.run("git push -q --dry-run")
    ben.run("git branch other origin/main && git push -q origin other")
    assert "experiment" not in published(box)
