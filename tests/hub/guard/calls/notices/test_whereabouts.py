"""An agent hears where it is when that has changed, and does not commit elsewhere unawares."""

import pytest

from tests.hub.guard.commanding import box, repo, sh
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]

COMMIT = "git commit -q --allow-empty -m mine"


def test_an_agent_that_stays_in_the_main_checkout_hears_nothing_also_of_its_own_switch(box, repo):
    agent = SimulatedAgent.started(box, repo / "src")
    agent.run("git switch -qc login")
    agent.run(COMMIT)
    assert agent.heard() == ""


@pytest.mark.parametrize("call", [f"echo more >>src/a.py && {COMMIT} -a", "synapse-git commit -m mine"])
def test_a_commit_is_refused_once_after_a_switch_that_the_agent_has_not_heard_of(box, repo, call):
    agent = SimulatedAgent.started(box, repo)
    sh(box, repo, "git switch -q side")
    assert "is on side now, not on main any more" in agent.dry_run(call).refusal
    assert agent.run(COMMIT).told == ""


def test_a_switch_during_the_agents_own_command_is_told_and_then_stops_no_commit(box, repo):
    agent = SimulatedAgent.started(box, repo)
    agent.begin_command("make test")
    sh(box, repo, "git switch -q side")
    assert "is on side now" in agent.end().told
    assert agent.run(COMMIT).ok


def test_a_call_that_chooses_its_branch_first_may_commit(box, repo):
    agent = SimulatedAgent.started(box, repo)
    sh(box, repo, "git switch -q side")
    assert agent.run(f"git switch -q main && {COMMIT}").told == ""


def test_an_own_switch_whose_end_no_hook_reports_stops_no_commit(box, repo):
    agent = SimulatedAgent.started(box, repo)
    agent.begin_command("git switch -q side")
    agent.shell("git switch -q side")
    assert "switched" not in agent.run(COMMIT).told


def test_a_folder_that_is_no_longer_a_worktree_is_named_before_a_commit(box, repo):
    sh(box, repo, "echo trees >>.git/info/exclude; git worktree add -q trees/one")
    agent = SimulatedAgent.started(box, repo / "trees/one")
    sh(box, repo, "rm -r trees/one; mkdir trees/one; git worktree prune")
    place = f"Git acts on the main checkout {repo}, on main"
    assert place in agent.dry_run(COMMIT).refusal
    assert not agent.dry_run(COMMIT).refusal
    assert place in SimulatedAgent.started(box, repo / "trees/one").heard()


def test_an_own_cd_is_answered_only_for_a_checkout_that_is_new_to_the_agent(box, repo):
    other = repo.with_name(f"{repo.name}-other")
    sh(box, repo, f"git worktree add -q {other} side")
    agent = SimulatedAgent.started(box, repo)

    def go_to(directory):
        agent.begin("Bash", {"command": f"cd {directory}"})
        agent.cwd = directory
        return agent.end(cwd=str(directory)).told

    assert go_to(other) == f"synapse-git: You are now in the worktree {other}, on side."
    assert go_to(repo) == ""
