"""An agent resolves a conflict by taking one side's whole file, and so drops cleanly merged changes.

`land --rebase` refuses once to continue, and accepts the repeated command.
"""

import pytest

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess

REBASE = "synapse-git land --rebase main"
REFUSAL = "drops the other side's changes that had no conflict"


@pytest.fixture(scope="module", autouse=True)
def _hooks(account):
    account.done("synapse-git", "agents", "install", "claude", "--user")


def put(line, word):
    return f"sed '{line}s/.*/{word}/' n >new; mv new n"


@pytest.fixture
def cart(project):
    """A worktree whose commit conflicts with main in line 10. Each side also changes another line."""
    project.commit("seq 20 >n")
    project.sh("git worktree add -q ../cart -b cart")
    root = project.root.parent / "cart"
    project.sh(f"{put(10, 'mine')}; {put(2, 'feature')}; git commit -qam mine", root)
    project.commit(f"{put(10, 'theirs')}; {put(18, 'fix')}")
    return root


@pytest.fixture
def agent(project, cart):
    started = SimulatedAgent.started(project.box, cart, route=OwnProcess)
    started.event("UserPromptSubmit", prompt="work")
    assert "stopped at a conflict" in started.run(REBASE, check=False).result.text
    yield started
    started.exit()


@pytest.mark.parametrize(("side", "line", "commits_left"), [("--ours", 2, "0"), ("--theirs", 18, "1")])
def test_the_repeated_command_is_allowed_by_land_and_the_commit_hook(project, agent, side, line, commits_left):
    refused = agent.run(f"git checkout {side} n && git add n && {REBASE}", check=False)
    assert f"{REFUSAL}: n:{line}" in refused.result.text
    agent.run(REBASE)
    assert project.sh("git rev-list --count main..cart") == commits_left


def test_the_printed_commands_keep_both_sides(project, agent):
    refusal = agent.run(f"git checkout --ours n && git add n && {REBASE}", check=False).result.text
    way_back, again = (line.rpartition(": ")[2] for line in refusal.splitlines() if "back," in line or "mean" in line)
    agent.run(way_back)
    agent.run(f"sed '/^<<<<<<</,/^=======/d; /^>>>>>>>/d' n >new; mv new n; git add n && {again}")
    assert {"feature", "mine", "fix"} <= set(project.sh("git show cart:n").split())


def test_the_user_may_take_one_side_without_a_refusal(project, cart):
    project.sh(f"! {REBASE}; git checkout --ours n; git add n; {REBASE}", cart)
    assert project.at("cart") == project.at("main")
