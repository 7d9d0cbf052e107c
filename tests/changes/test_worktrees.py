"""An agent's lines, turns and branch are found from another worktree."""

import shlex

import pytest

from tests.faults.scale import long_only
from tests.simulated_agent.agent import SimulatedAgent


@pytest.fixture
def cart(box, repo):
    """claude-1 in a worktree inside the checkout. It wrote and committed a file in one call, then edited another."""
    box.done("synapse-git", "agents", "install", "claude", "--user")
    box.done("git", "worktree", "add", "-q", "-b", "cart", "trees/cart")
    box.done("sh", "-c", "echo main >main.txt && git add main.txt && git commit -qm main")
    agent = SimulatedAgent(box, repo / "trees/cart", "s1")
    agent.event("UserPromptSubmit", prompt="Add a cart")
    agent.run("echo cart >cart.txt && git add . && git commit -qm cart")
    agent.event("UserPromptSubmit", prompt="Use it")
    agent.edit("src/a.py", "a = 1", "uses the cart")
    return agent


def test_diff_undo_and_commit_act_in_the_agents_worktree(box, repo, cart):
    there, src = repo / "trees/cart/src/a.py", repo / "src"
    box.write("src/a.py", "by hand\n")
    for path in ("a.py", there):
        assert "+uses the cart" in box.done("synapse-git", "diff", "claude-1", "--", path, cwd=src)
    assert "-uses the cart" in box.done("synapse-git", "undo", "claude-1", "--dry-run")
    for options in ((), ("--last",)):
        told = box.done("synapse-git", "undo", "claude-1", *options, cwd=src)
        assert there.read_text() == "a = 1\n"
        box.done(*shlex.split(told.partition("Reverse it: ")[2]), cwd=src)
    box.done("synapse-git", "commit", "-m", "use", "--of", "claude-1")
    assert box.done("git", "show", "cart:src/a.py") == "uses the cart\n"
    assert (src / "a.py").read_text() == "by hand\n" and box.done("git", "show", "HEAD:src/a.py") == "a = 1\n"


def test_undo_works_after_recover_without_a_usable_reflog_date(box, repo, cart):
    """The reflog counts whole seconds, so it also cannot date HEAD in a worktree that was created a moment ago."""
    there = repo / "trees/cart"
    box.done("git", "reflog", "expire", "--expire=all", "HEAD", cwd=there)
    box.done("git", "reset", "-q", env={"GIT_COMMITTER_DATE": "2099-01-01T00:00:00"}, cwd=there)
    told = box.done("synapse-git", "undo", "claude-1", cwd=there)
    box.done(*shlex.split(told.partition("Reverse it: ")[2]), cwd=there)
    box.done("synapse-git", "undo", "claude-1", "--last", cwd=there)
    assert (there / "src/a.py").read_text() == "a = 1\n"


@long_only
def test_undo_lists_the_candidates_if_several_worktrees_have_changes(box, repo, cart):
    box.done("git", "worktree", "add", "-q", "trees/second")
    SimulatedAgent(box, repo / "trees/second", "s1").edit("src/b.py", "b", "second")
    for options in ((), ("--last",)):
        ended = box.synapse("undo", "claude-1", *options)
        assert ended.code == 2 and "-C trees/cart" in ended.err and "-C trees/second" in ended.err
    both = box.done("synapse-git", "diff", "claude-1", "--last")
    assert "+uses the cart" in both and "+second" in both


def test_diff_shows_branches_and_turns_even_after_worktree_removal(box, repo, cart):
    box.write("trees/cart/yours.txt", "by hand\n")

    def files(*arguments):
        return [file["path"] for file in box.synapse("diff", "--json", *arguments).json()["files"]]

    assert files("claude-1", "--branch") == files("cart", "--branch") == ["cart.txt", "src/a.py", "yours.txt"]
    assert files("claude-1", "--branch", "--", "src") == ["src/a.py"]
    assert files("claude-1", "--turn", "1") == ["cart.txt"]
    box.done("git", "worktree", "remove", "--force", "trees/cart")
    assert files("claude-1", "--branch") == ["cart.txt"]
    assert "+uses the cart" in box.done("synapse-git", "diff", "claude-1", "--last")
    assert "which is gone" in box.synapse("undo", "claude-1", "--last").err
