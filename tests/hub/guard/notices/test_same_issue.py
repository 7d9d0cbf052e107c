"""An agent hears at its prompt of other branches and of claimed names for the issue that the prompt names."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

HEADING = "may already be working on this issue"


@pytest.fixture
def ana(box, repo):
    """An agent with an uncommitted file on the branch fix-214, in another worktree."""
    box.done("git", "worktree", "add", "-q", "-b", "fix-214", "../other")
    agent = SimulatedAgent.started(box, repo.parent / "other")
    agent.write("src/retry.py")
    return agent


def prompt(agent, text="Fix #214"):
    return agent.event("UserPromptSubmit", prompt=text).told


def test_another_worktrees_branch_is_named_once_and_stops_nothing(box, ana):
    agent = SimulatedAgent.started(box)
    assert prompt(agent, "Look at line 214, #21 and #2140") == ""
    told = prompt(agent)
    assert f"#214: branch fix-214 in the worktree other ({ana.name}, changed " in told
    assert "not pushed): src/retry.py\n" in told and "tell the user" in told
    assert HEADING not in agent.write("src/retry.py").told + prompt(agent)


def test_only_three_files_are_named(box, ana):
    ana.run_script("for name in a b c d; do echo x >$name; done")
    assert "): a, b, c and more\n" in prompt(SimulatedAgent.started(box))


def test_the_agents_own_branch_is_no_news_even_after_a_switch(box, repo):
    agent = SimulatedAgent.started(box)
    agent.run("git switch -qc fix-214")
    agent.write("src/retry.py")
    assert HEADING not in prompt(SimulatedAgent.started(box))
    agent.run("git add src; git commit -qm retry; git switch -q main")
    assert HEADING not in prompt(agent)
    assert "branch fix-214 (" in prompt(SimulatedAgent.started(box))


def test_a_contained_branch_is_news_only_with_uncommitted_changes(box, ana):
    ana.run("git add src; git commit -qm retry")
    box.done("git", "switch", "-qc", "review", "fix-214")
    agent = SimulatedAgent.started(box)
    assert HEADING not in prompt(agent)
    ana.write("src/more.py")
    assert "): src/more.py\n" in prompt(agent)


def test_a_squashed_branch_is_no_news(box, ana):
    ana.run("git add src; git commit -qm retry")
    agent = SimulatedAgent.started(box)
    agent.run("git merge -q --squash fix-214")
    agent.run("git commit -qm squashed -- src/retry.py")
    agent.run("echo rewritten >src/retry.py; git commit -qm later -- src/retry.py")
    assert HEADING not in prompt(agent)


def test_a_fetched_branch_is_named_with_its_author(box, repo):
    commands = """git init -q --bare ../remote; git remote add origin ../remote; git switch -qc SHOP-31; echo x >tax.py
        git add .; git commit -qm tax --author 'Cy <cy@example.invalid>'; git push -q origin main SHOP-31
        git switch -q main; git branch -qD SHOP-31"""
    box.done("sh", "-ec", commands)
    told = prompt(SimulatedAgent.started(box), "Do SHOP-31")
    assert "SHOP-31: branch origin/SHOP-31 (Cy, changed " in told and " ago, pushed): tax.py" in told


def test_only_the_claimed_names_of_others_are_named(box, repo):
    agent = SimulatedAgent.started(box)
    agent.run("synapse-git claim --name issue-214")
    box.done("synapse-git", "claim", "--name", "issue-300", agent="ana")
    assert prompt(agent) == ""
    assert "#300: ana claimed the name issue-300" in prompt(agent, "Fix issue 300")
    assert prompt(agent, "Fix issue 300") == ""


def test_a_branch_that_was_unknown_at_the_prompt_is_named_after_the_first_call_only(box, ana):
    """The hub may only just have started, or the agent's program may show it nothing at a prompt."""
    agent = SimulatedAgent.started(box)
    assert HEADING not in prompt(agent, "Fix #300 and #400")
    ana.run("git switch -qc fix-300")
    assert "fix-300" in agent.run("true").told
    ana.run("git switch -qc fix-400")
    assert HEADING not in agent.run("true").told
