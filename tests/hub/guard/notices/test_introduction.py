"""Tests the introduction, which tells a session once which commands to use for the user's requests."""

import pytest

from tests.history.in_process import store_of
from tests.simulated_agent import programs
from tests.simulated_agent.agent import SimulatedAgent


def test_the_introduction_is_short_and_repeated_only_for_a_new_context(box, repo, claude):
    agent = claude("first")
    agent.append("src/a.py")
    (text,) = agent.introductions
    assert len(text.split()) <= 70
    for word in (agent.name, "turns", "undo", "redo", "recover", "commit", "when the user asks"):
        assert word in text
    box.stop_hub()
    agent.start_session(source="resume")
    agent.append("src/a.py")
    assert agent.introductions == [text]
    agent.start_session(source="compact")
    agent.start_session("cleared", source="clear")
    assert agent.introductions == [text] * 3


def test_each_program_gets_the_introduction_by_the_end_of_its_first_edit(box, repo):
    for program in sorted(set(programs.EVENTS).difference(programs.OPENCODE)):
        agent = SimulatedAgent.started(box, program=program)
        for _ in range(2):
            agent.begin_edit(box.cwd / f"{program}.txt")
            agent.end_edit(box.cwd / f"{program}.txt")
            assert len(agent.introductions) == 1, program


def test_a_subagent_gets_no_introduction(box, repo):
    agent = SimulatedAgent(box)
    agent.in_every_payload = {"agent_id": "helper"}
    agent.append("src/a.py")
    assert not agent.introductions
    agent.in_every_payload = {}
    agent.append("src/b.py")
    assert len(agent.introductions) == 1


def test_a_setting_turns_the_introduction_off(box, repo):
    box.done("git", "config", "synapse.guard.brief", "false")
    agent = SimulatedAgent.started(box)
    agent.append("src/a.py")
    agent.run("git commit -qam work")
    assert not agent.introductions


def test_the_introduction_names_an_earlier_sessions_left_over_work(repo, claude):
    evening = claude("evening")
    evening.append("src/a.py")
    evening.exit()
    (text,) = claude("morning").introductions
    assert "claude-1, left uncommitted work in src/a.py" in text


def test_the_introduction_offers_to_undo_a_turn_only_until_it_expires(box, repo, claude):
    evening = claude("evening")
    evening.play_turn("add a line", ["echo more >>src/a.py"])
    evening.exit()
    assert "undo claude-1 --turn N" in claude("morning").introductions[0]
    with store_of(box.env, repo) as store:
        for key in store.facts("turn"):
            store.put_fact("turn", key, None)
    (text,) = claude("weeks later").introductions
    assert "commit --of claude-1" in text and "undo claude-1" not in text


def test_another_agents_full_request_is_shown_once(box, repo):
    """A push could publish that agent's commit, so the reader needs to see a wish such as "Do not push it"."""
    box.done("sh", "-ec", "git init -q --bare ../up.git; git remote add up ../up.git; git push -qu up main")
    request = "Add a rebate for orders above one hundred euros, with a test and a changelog entry. Do not push it."
    first, second = SimulatedAgent.started(box), SimulatedAgent.started(box)
    first.event("UserPromptSubmit", prompt=request)
    told = second.event("UserPromptSubmit", prompt="push the branch").told
    assert told.count(request) == 1 and "synapse-git land up/main" in told and "You are" not in told
    assert request in second.run("synapse-git status").result.out
    assert request in [agent["request"] for agent in box.synapse("status", "--json").json()["agents"]]

    first.play_turn("Commit a fee, but keep it local", ["git commit -q --allow-empty -m fee"])
    assert "keep it local" in second.run("true").told
    assert second.run("true").told == ""
    first.event("UserPromptSubmit", prompt="Now the tax")
    assert "Now the tax" in second.run("true").told

    box.done("git", "config", "synapse.guard.showTask", "false")
    assert "Now the tax" not in second.start_session(source="compact").told
    assert not any(agent["request"] for agent in box.synapse("status", "--json").json()["agents"])


def test_the_advised_commit_command_works_without_an_upstream(box, repo):
    first, second = SimulatedAgent.started(box), SimulatedAgent.started(box)
    first.event("UserPromptSubmit", prompt="work")
    told = second.event("UserPromptSubmit", prompt="work too").told
    (line,) = (line for line in told.splitlines() if "TESTS" in line)
    second.append("src/a.py")
    assert second.run(line.replace("TESTS", "true")).status == 0


@pytest.mark.parametrize("ending", ["StopFailure", "SessionEnd"])
def test_a_failed_or_ended_sessions_request_is_shown_only_in_part(box, repo, ending):
    """That session will make no commit, so nobody needs its whole request."""
    first, second = SimulatedAgent.started(box), SimulatedAgent.started(box)
    first.event("UserPromptSubmit", prompt="Add the rates. " * 9 + "The password is plum.")
    first.append("src/a.py")
    first.event(ending, error="server_error")
    told = second.event("UserPromptSubmit", prompt="tidy up").told + second.append("src/b.py").told
    told += second.run("synapse-git status; synapse-git status --json").result.out
    assert "Add the rates" in told and "plum" not in told
