"""Tests that an agent's push to the remote's main needs approval in two cases.

Either the push looks accidental, or branches are configured to land by pull request.
"""

import re

import pytest

from tests.hub.guard.commanding import box, reads_advice, repo, sh, unknown_reader, verdicts, way
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo", "unknown_reader"]

ARGUMENTS = (
    *(
        "",
        "origin",
        "origin Fix",
        "origin +Fix",
        "origin HEAD",
        "origin main",
        "origin refs/heads/Fix",
        "origin Fix:Fix",
    ),
    *("origin HEAD:main", "origin @:heads/main", "origin Fix:refs/heads/main", "origin main:other", "origin :"),
    *("--all", "--mirror", "--tags", "origin --delete main", "origin :main", "origin 'refs/heads/*'"),
    *("origin origin/main~1:main", "-f origin origin/main~1:main", "--repo=origin"),
)


@pytest.fixture
def agent(box, repo):
    """An agent on the branch Fix, which tracks origin/main and is one commit ahead."""
    sh(box, repo, f"git clone -q --bare . {repo}.git; git remote add origin {repo}.git; git fetch -q")
    sh(box, repo, "git config synapse.land.by pr; git switch -qc Fix origin/main; git commit -q --allow-empty -m fix")
    return SimulatedAgent(box, repo)


@pytest.mark.parametrize(
    "preparation",
    [
        "true",
        "git config push.default upstream",
        "git config push.default matching; git branch -f main Fix",
        "git config push.default current; git switch -qC main",
        "git config remote.origin.push refs/heads/Fix:refs/heads/main",
        "git branch -D main",
    ],
)
def test_a_push_needs_approval_exactly_if_git_would_move_main(box, repo, agent, preparation):
    sh(box, repo, preparation)
    wrong = []
    for arguments in ARGUMENTS:
        planned = box.run("sh", "-c", f"git push --dry-run --porcelain --no-verify {arguments}", cwd=repo).out
        moves = bool(re.search(r"^[ +-]\t\S*:refs/heads/main\t", planned, re.MULTILINE))
        if moves != ("would move main" in agent.dry_run(f"git push {arguments}").question):
            wrong.append((arguments, planned))
    assert wrong == []


def test_a_push_is_judged_with_its_options_and_earlier_steps(repo, agent):
    moving = [
        "git -c push.default=upstream push",
        "git config push.default upstream && git push",
        "git switch main && git merge Fix && git push",
        "git branch -f main && git push origin main",
        f"timeout 9 git push --no-verify {repo}.git HEAD:main",
    ]
    assert verdicts(agent, *moving) == ["ask"] * len(moving)
    harmless = [
        "git commit --allow-empty -m more && git push --all",
        "git switch main; git switch -c new; git commit --allow-empty -m more; git push -u origin HEAD",
        "git push . Fix:main",
    ]
    assert verdicts(agent, *harmless) == ["allow"] * len(harmless)
    assert agent.run("git push --dry-run origin HEAD:main").ok


@reads_advice
def test_the_advised_push_and_the_approved_push_both_work(box, repo, agent):
    sh(box, repo, "git config push.default upstream")
    assert agent.run(way(agent.dry_run("git push").question, "To push your branch")).ok
    assert agent.run("git push").ok
    assert agent.run("git push origin HEAD:main", yes=True).question


def test_the_users_push_and_a_push_with_local_landing_are_allowed(box, repo, agent):
    sh(box, repo, "git push -q origin HEAD:main; git config synapse.land.by local")
    assert agent.run("git commit --allow-empty -m more && git push origin HEAD:main").ok


@reads_advice
def test_by_default_only_an_accidental_push_to_main_needs_approval(box, repo, agent):
    """A push counts as accidental if it comes from another branch and does not name main."""
    sh(box, repo, "git config --unset synapse.land.by; git config push.default upstream; git branch -f main Fix")
    assert verdicts(agent, "git push", "git push -u origin Fix") == ["ask"] * 2
    meant = ["git push origin HEAD:main", "git push origin main", "git push --all", "git push origin Fix:Fix"]
    assert verdicts(agent, *meant) == ["allow"] * len(meant)

    refused = agent.run("git branch -m login && git push -u origin login", check=False)
    assert "it does not name main" in refused.text
    assert agent.run(way(refused.text, "To push your branch")).ok


def test_a_push_from_a_script_is_stopped_by_gits_hook(box, agent):
    script = box.write("publish.sh", "git push origin HEAD:main\n", cwd=box.home)
    refused = agent.run(f"sh {script}", check=False)
    assert refused.status and "would move main" in refused.text
    assert agent.run(f"sh {script}", yes=True).question


def test_force_pushing_over_own_commits_asks_only_on_a_permanent_branch(agent):
    agent.run("git commit -q --allow-empty -m own && git push -q origin HEAD:dev HEAD:topic")
    agent.run("git commit -q --allow-empty --amend -m other")
    assert "the remote's dev" in agent.dry_run("git push -f origin HEAD:dev").question
    assert not agent.dry_run("git push -f origin HEAD:topic").question


def test_a_restacked_branch_may_drop_its_bases_superseded_commit(box, repo, agent):
    """The user has amended that commit in the base branch."""
    sh(box, repo, "echo draft >low; git add low; git commit -qm low; git push -q origin Fix:Fix; git switch -qc upper")
    agent.run("echo up >up && git add up && git commit -qm up && git push -q origin upper")
    sh(box, repo, "git switch -q Fix; echo final >low; git commit -qam low --amend; git push -qf origin Fix:Fix")
    sh(box, repo, "git rebase -q --onto Fix upper^ upper")
    assert agent.dry_run("git push -f origin upper").question
    sh(box, repo, "git config branch.upper.synapseBase origin/Fix")
    assert not agent.dry_run("git push -f origin upper").question
