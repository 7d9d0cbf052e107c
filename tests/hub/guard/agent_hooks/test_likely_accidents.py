"""Two likely accidents are refused once, and allowed if the command is repeated.

One is a subagent that drops its parent's commits. The other is an amend of a colleague's commit from main.
"""

import pytest

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess

ONCE = "It is refused only this once."
AMEND = "git commit -q --amend --no-edit"
SETUP = """
seq 20 >n; git add n; git commit -qm base
git init -q --bare -b main ../origin.git; git remote add origin ../origin.git; git push -qu origin main
git worktree add -q --no-track ../cart -b cart
"""


@pytest.fixture(autouse=True)
def _hooks(box):
    box.done("synapse-git", "agents", "install", "claude", "--user")


def put(line, word):
    """Return a shell command that replaces line number ``line`` of the file ``n`` with ``word``."""
    return f"sed '{line}s/.*/{word}/' n >new && cat new >n && rm new"


@pytest.fixture
def agent(box, repo):
    box.done("sh", "-ec", SETUP)
    started = SimulatedAgent.started(box, repo.parent / "cart", route=OwnProcess)
    started.event("UserPromptSubmit", prompt="work")
    yield started
    started.exit()


def commit(agent, line=10, word="mine"):
    agent.run(f"{put(line, word)} && git commit -qam {word}")


def colleague_pushes(box, line=10):
    box.done("sh", "-ec", f"{put(line, 'theirs')}; git commit -qam theirs; git push -q")


def as_subagent(agent):
    agent.in_every_payload = {"agent_id": "review", "agent_type": "general-purpose"}


def refusal(agent, command):
    outcome = agent.run(command, check=False)
    assert outcome.result is None and ONCE in outcome.reason, outcome
    return outcome.reason


def printed(reason):
    """Return the first command that a refusal offers."""
    return next(line.partition(":  ")[2] for line in reason.splitlines() if ":  " in line)


@pytest.mark.parametrize(
    "drop",
    [
        "git reset -q --hard HEAD~",
        "git rebase -q --onto HEAD~ HEAD",
        "git switch -qd main && git branch -qD cart",
        "git reset -q HEAD~ && git restore n",
    ],
)
def test_a_subagent_drops_its_parents_commit_only_on_its_second_try(box, agent, drop):
    commit(agent)
    as_subagent(agent)
    assert f'"mine" ({agent.name})' in refusal(agent, drop)
    assert agent.run(drop).told == ""
    assert "mine" not in (agent.cwd / "n").read_text()


def test_the_printed_branch_keeps_the_parents_commit(box, agent):
    commit(agent)
    as_subagent(agent)
    agent.run(printed(refusal(agent, "git reset -q --hard HEAD~")) + " && git reset -q --hard HEAD~")
    assert "mine" in box.done("git", "show", "cart-kept:n")


def test_a_subagents_reset_that_loses_a_resolved_conflict_is_refused(box, agent):
    commit(agent)
    agent.run("git push -qu origin cart")
    colleague_pushes(box)
    agent.run("! git rebase origin/main")
    agent.run(f"seq 20 >n && {put(10, 'both')} && git add n && GIT_EDITOR=true git rebase --continue")
    as_subagent(agent)
    assert "would drop 1 commit" in refusal(agent, "git reset -q --hard origin/cart")


def test_a_subagents_force_push_over_its_parents_commit_is_refused_once(agent):
    commit(agent)
    agent.run("git push -qu origin cart")
    as_subagent(agent)
    agent.run("git reset -q --hard HEAD~")
    assert "from origin/cart" in refusal(agent, "git push -qf origin cart")
    agent.run("git push -qf origin cart")


@pytest.mark.parametrize("is_pushed", [False, True])
@pytest.mark.parametrize(
    "rewrite",
    [f"{put(10, 'better')} && {AMEND} -a", "git reset -q --soft HEAD~2 && git commit -qm both", "git rebase -q main"],
)
def test_a_subagent_may_rewrite_its_parents_commits(box, agent, rewrite, is_pushed):
    commit(agent, 2, "first")
    commit(agent)
    colleague_pushes(box, 18)
    if is_pushed:
        agent.run("git push -q origin cart")
    as_subagent(agent)
    agent.run(rewrite)
    agent.run("git push -qf origin cart")


def test_a_subagent_may_drop_its_own_commit_and_a_copy_of_its_parents(agent):
    commit(agent)
    as_subagent(agent)
    commit(agent, 2, "trial")
    agent.run("git reset -q --hard HEAD~")
    agent.run("git switch -qc trial main && git cherry-pick -x cart")
    agent.run("git switch -q cart && git branch -qD trial")


def test_the_parent_may_drop_its_subagents_commit(agent):
    as_subagent(agent)
    commit(agent)
    agent.event("SubagentStop")
    agent.in_every_payload = {}
    agent.run("git reset -q --hard HEAD~")


def test_an_amend_during_a_conflict_is_refused_with_working_advice(box, agent):
    commit(agent)
    colleague_pushes(box)
    agent.run("! git rebase origin/main")
    agent.run(f"seq 20 >n && {put(10, 'both')} && git add n")
    agent.run(printed(refusal(agent, AMEND)))
    assert box.done("git", "log", "--format=%s", "main..cart") == "mine\n"


@pytest.mark.parametrize(
    ("begin", "go_on"),
    [("git rebase origin/main", "git rebase --continue"), ("synapse-git land --rebase origin/main",) * 2],
)
def test_an_amend_after_continuing_the_rebase_is_allowed(box, agent, begin, go_on):
    commit(agent)
    colleague_pushes(box)
    agent.run(f"! {begin}")
    agent.run(f"seq 20 >n && {put(10, 'both')} && git add n && GIT_EDITOR=true {go_on} && {AMEND}")


@pytest.mark.parametrize("amend", [f"{AMEND} -a", "synapse-git commit --amend", f"git switch -qc fix && {AMEND} -a"])
def test_an_amend_before_the_first_commit_is_refused_once(box, agent, amend):
    agent.write("n")
    reason = refusal(agent, amend)
    assert '"base"' in reason and "already on origin/main" in reason and "without --amend" in reason
    agent.run(amend)


def test_an_amend_after_a_failed_hook_is_refused(box, agent):
    box.done("sh", "-c", "printf '#!/bin/sh\\nexit 1\\n' >.git/hooks/pre-commit; chmod +x .git/hooks/pre-commit")
    agent.write("n")
    refusal(agent, f"git commit -qam mine || {AMEND} -a --no-verify")


def test_an_amend_of_a_commit_from_the_same_command_is_allowed(agent):
    agent.run(f"{put(10, 'mine')} && git commit -qam mine && {AMEND}")


def test_an_amend_of_the_users_unmerged_commit_is_allowed(box, agent):
    box.done("git", "-C", str(agent.cwd), "commit", "-q", "--allow-empty", "-m", "draft")
    agent.write("n")
    agent.run(f"{AMEND} -a")


def test_an_amend_on_main_is_allowed(box, repo):
    box.done("sh", "-ec", SETUP)
    SimulatedAgent.started(box, repo).run("git commit -q --amend -m reworded")
