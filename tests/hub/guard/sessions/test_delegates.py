"""Delegates: sessions that another agent's foreground call has started, as with `claude -p`.

A delegate may edit the work of its starter, the agent that started it, while that call runs.
"""

import pytest

from synapse_git.agents import agent_names
from tests.simulated_agent import routes
from tests.simulated_agent.agent import SimulatedAgent


@pytest.fixture
def starter(box, repo, claude):
    agent = claude("starter")
    agent.event("UserPromptSubmit", prompt="add a basket")
    agent.run("synapse-git claim src -t basket")
    agent.write("src/basket.txt", "the basket\na debug line\n")
    return agent


def start_delegate(box, starter):
    delegate = SimulatedAgent.started(box, route=starter.route.below, batches=False)
    delegate.event("UserPromptSubmit", prompt="mend the basket")
    return delegate


def test_a_delegate_may_edit_but_not_discard_or_commit_its_starters_work(box, starter, claude):
    """When the delegate exits, its lines become the starter's."""
    with starter.calling("Bash", command="claude -p mend"):
        delegate = start_delegate(box, starter)
        assert claude("stranger").edit("src/basket.txt", "a debug line\n", "", check=False).refusal
        delegate.edit("src/basket.txt", "a debug line\n", "")
        delegate.write("src/rates.txt")
        delegate.run_script("echo made >made.txt")
        assert "never wait for it" in delegate.dry_run("git clean -fd").refusal
        assert delegate.dry_run("rm src/basket.txt").refusal
        assert not delegate.run("git add -A && git commit -qm all", check=False).ok
        delegate.exit()
    assert "recover" not in starter.heard_by_next_call() + delegate.heard()
    starter.run("synapse-git commit -m basket")
    assert box.done("git", "status", "--porcelain") == ""
    assert "mend the basket" in box.done("synapse-git", "turns")


def test_the_last_delegate_of_a_call_commits_what_the_earlier_ones_wrote(box, starter):
    with starter.calling("Bash", command="./write-and-review"):
        # When the second writer's claim ends, the file already has lines that were handed to the starter.
        for line in ("first", "second"):
            writer = start_delegate(box, starter)
            writer.append("lib/feature.txt", line)
            writer.exit()
        start_delegate(box, starter).run("git add lib && git commit -qm feature")
    assert box.done("git", "status", "--porcelain").strip() == "?? src/basket.txt"


def test_each_job_of_a_long_running_server_is_a_delegate(box, starter):
    box.done("synapse-git", "agents", "install", "codex", "--user")
    server = routes.Server(box, "codex", box.cwd)
    for path in ("src/first.txt", "src/second.txt"):
        with starter.calling("Bash", command="node codex-companion.mjs task"):
            chat = SimulatedAgent.started(box, program="codex", route=lambda *_: server, env=starter.shell_env)
            edit = chat.begin_edit(box.cwd / path)
            assert edit.ok, "the starter's claim refuses its job"
            box.write(path)
            chat.end(edit)
            chat.event("Stop", turn_id="1")
            assert agent_names.record_of(chat.name, box.env).is_spawned
    starter.run("git add -A && git commit -qm basket")


def test_a_delegate_that_outlives_the_call_becomes_an_independent_agent(box, starter):
    with starter.calling("Bash", command="claude -p mend"):
        delegate = start_delegate(box, starter)
        delegate.write("own.txt")
    assert delegate.edit("src/basket.txt", "a debug line\n", "", check=False).refusal
    assert starter.dry_run("rm own.txt").refusal
