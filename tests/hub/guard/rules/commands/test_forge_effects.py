"""Tests that a `gh` command that changes worktrees or local branches is judged like the Git command it runs."""

import pytest

from tests.hub.guard.commanding import box, repo, sh, verdicts, way
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]


@pytest.fixture
def agent(box, repo):
    """An agent in the main checkout of a repository that has a remote."""
    sh(box, repo, f"git clone -q --bare . {repo}.git; git remote add origin {repo}.git; git fetch -q")
    return SimulatedAgent(box, repo)


@pytest.fixture
def cart(box, repo, agent):
    """The worktree of the pushed branch `cart`."""
    root = repo.with_name(f"{repo.name}-cart")
    sh(box, repo, f"git worktree add -q -b cart {root}")
    sh(box, root, "echo cart >>src/a.py; git commit -qam cart; git push -qu origin cart")
    return root


def working_in(box, root):
    """Start a working agent whose only uncommitted file is ignored, so Git removes its worktree without --force."""
    other = SimulatedAgent.started(box, root)
    other.event("UserPromptSubmit", prompt="go on")
    other.write("plan.log")
    return other


def test_merge_by_branch_is_judged_as_the_removal_of_its_worktree(box, agent, cart):
    commands = (f"git worktree remove {cart}", "gh pr merge cart -sd", "gh pr merge me:cart --delete-branch")
    assert verdicts(agent, *commands) == ["allow"] * 3
    working_in(box, cart)
    assert verdicts(agent, *commands) == ["deny"] * 3
    assert "leave out --delete-branch" in agent.dry_run("gh pr merge cart -sd").reason
    harmless = ("merge cart -s", "merge side -sd", "merge cart -sd -R a/b", "close cart -d")
    assert verdicts(agent, *(f"gh pr {words}" for words in harmless)) == ["allow"] * 4


def test_merge_by_number_must_name_its_branch_beside_a_used_worktree(box, agent, cart):
    commands = ("gh pr merge 1 -sd", "gh pr merge https://example.org/a/b/pull/1 -sd", 'gh pr merge "$(pick)" -sd')
    assert verdicts(agent, *commands) == ["allow"] * 3
    other = working_in(box, cart)
    assert verdicts(agent, *commands) == ["deny"] * 3
    assert verdicts(agent, "gh pr merge 1 -s", "gh pr close 1 -d") == ["allow"] * 2
    assert verdicts(other, "gh pr merge 1 -sd") == ["allow"]  # gh never removes the worktree in which it runs

    named_form = way(agent.dry_run("gh pr merge 1 --squash -t 'A title' -d").reason, "Name the branch")
    assert named_form == "gh pr merge BRANCH --squash -t 'A title' -d"
    assert verdicts(agent, named_form.replace("BRANCH", "side"), named_form.replace("BRANCH", "cart")) == [
        "allow",
        "deny",
    ]


def test_merge_by_number_is_allowed_beside_an_unpushed_worktree(box, repo, agent):
    root = repo.with_name(f"{repo.name}-draft")
    sh(box, repo, f"git worktree add -q --track -b draft {root} origin/main")
    working_in(box, root)
    assert verdicts(agent, "gh pr merge 1 -sd") == ["allow"]
    sh(box, root, "git push -q origin draft")
    assert verdicts(agent, "gh pr merge 1 -sd") == ["deny"]


def test_merge_is_allowed_beside_user_edits_that_gh_leaves_alone(box, agent, cart):
    agent.run(f"git -C {cart} status")
    sh(box, cart, "echo mine >>src/b.py")
    assert verdicts(agent, f"git worktree remove -f {cart}") == ["ask"]
    assert verdicts(agent, f"git worktree remove {cart}", "gh pr merge cart -sd", "gh pr merge 1 -sd") == ["allow"] * 3


def test_checkout_into_a_new_worktree_switches_nothing_here(box, repo, agent):
    SimulatedAgent(box, repo).append("src/b.py")
    assert verdicts(agent, "gh pr checkout 1", "gh pr checkout 1 --worktree .") == ["deny"] * 2
    commands = (
        "gh pr checkout 1 --worktree ../review",
        "gh pr checkout --worktree=review --force 1",
        "gh pr checkout 1 --worktree review && cd review && git reset --hard",
        "gh issue develop 1 -c --worktree ../review",
    )
    assert verdicts(agent, *commands) == ["allow"] * 4


def test_checkout_into_an_existing_worktree_is_judged_there(box, repo, agent, cart):
    commands = (f"gh pr checkout 1 --worktree {cart}", f"gh pr checkout 1 -f --worktree ../{cart.name}")
    SimulatedAgent(box, repo).append("src/b.py")
    assert verdicts(agent, *commands) == ["allow"] * 2
    SimulatedAgent(box, cart).append("src/a.py")
    assert verdicts(agent, *commands) == ["deny"] * 2


def test_forced_checkout_asks_before_it_drops_unpushed_commits(box, agent, cart):
    sh(box, cart, "echo more >>src/a.py; git commit -qam unpushed")
    command = f"gh pr checkout 1 --worktree {cart}"
    assert verdicts(agent, command, f"{command} --force") == ["allow", "ask"]


def test_forced_sync_is_judged_as_a_hard_reset(box, repo, agent):
    commands = ("git reset --hard origin/main", "gh repo sync --force", "gh repo sync -s a/b -b main --force")
    assert verdicts(agent, *commands) == ["allow"] * 3
    sh(box, repo, "echo mine >>src/a.py; git commit -qam unpushed")
    assert verdicts(agent, *commands) == ["ask"] * 3
    SimulatedAgent(box, repo).append("src/b.py")
    assert verdicts(agent, *commands) == ["deny"] * 3
    harmless = ("", "me/fork --force", "--force=false", "--force --branch side")
    assert verdicts(agent, *(f"gh repo sync {words}" for words in harmless)) == ["allow"] * 4


def test_forced_sync_from_another_branch_is_judged_as_a_forced_move(box, repo, agent):
    sh(box, repo, "git switch -q side; echo mine >>src/b.py")
    assert verdicts(agent, "gh repo sync --force") == ["allow"]
    sh(box, repo, "git switch -q main; git commit -qam unpushed; git switch -q side")
    assert verdicts(agent, "git branch -f main origin/main", "gh repo sync --force") == ["ask"] * 2
