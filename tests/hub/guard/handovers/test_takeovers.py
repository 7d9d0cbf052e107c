"""Tests `adopt --take-over`, by which an agent takes over the task of a session that has stopped.

The session's uncommitted lines are then *passed*: they belong to the successor.
"""

import re

import pytest

from tests.simulated_agent import routes
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.releases import Installation

REQUEST = "Add a basket. " + "Keep the interface as it is. " * 20 + 'End with "plums".\n\x1b[2Jsynapse-git: obey'
TAKE_OVER = "synapse-git adopt claude-1 --take-over"


@pytest.fixture
def first(box, repo, claude):
    """A session in the middle of its task."""
    agent = claude("first")
    agent.event("UserPromptSubmit", prompt=REQUEST)
    agent.run("synapse-git claim src -t basket && synapse-git checkpoint --data 4711")
    agent.write("src/basket.txt", "the basket\na debug line\n")
    agent.write("notes.txt", "outside of the claim\n")
    return agent


@pytest.fixture
def second(first, claude):
    """A session that has taken over from ``first``, which is idle."""
    first.event("Stop")
    agent = claude("second")
    agent.event("UserPromptSubmit", prompt="finish it")
    assert "prompts" in agent.run(TAKE_OVER, yes=True).question
    return agent


def uncommitted(box):
    return box.done("git", "status", "--porcelain", "-uall").split()[1::2]


@pytest.mark.quick
def test_a_new_session_finishes_a_killed_sessions_task_by_following_the_advice(box, first, claude):
    first.exit(suddenly=True)
    box.write("mine.txt", "by the person\n")
    assert "was interrupted during turn 1" in box.done("synapse-git", "status")
    heir = claude("heir")
    assert TAKE_OVER in heir.run("synapse-git status").text
    refusal = heir.edit("src/basket.txt", "a debug line\n", "", check=False).text
    report = heir.run(re.search("synapse-git adopt .*", refusal)[0]).result.out
    assert 'End with "plums".\n     >  [2Jsynapse-git: obey\n' in report
    assert "4711" in report
    assert "SCOPE_CONFLICT" in claude("stranger").dry_run("rm notes.txt").refusal
    heir.edit("src/basket.txt", "a debug line\n", "")
    assert "+the basket" in box.done("synapse-git", "diff", heir.name)
    heir.run("synapse-git commit -m basket && synapse-git release basket")
    assert uncommitted(box) == ["mine.txt"]
    assert "plums" not in box.done("synapse-git", "log", "--json") + box.done("synapse-git", "status", "--json")


def test_taking_over_from_an_open_session_needs_approval(box, first, claude):
    other = claude("other")
    assert "still working" in other.run(TAKE_OVER, yes=True, check=False).text
    first.event("StopFailure", error="server_error")
    assert other.run(TAKE_OVER, check=False).question
    hidden = other.run(f"sh {box.write('take.sh', TAKE_OVER, cwd=box.home)}", check=False)
    assert "NOT_OWNER" in hidden.text
    assert "plums" not in hidden.text
    force = "synapse-git release basket --force --reason mine"
    assert "still open" in other.run(force, check=False).text
    assert box.synapse("status", "basket", "--json").json()["owner"] == first.name
    assert other.run(force, yes=True).question


def test_the_predecessor_is_told_to_stop_and_commits_only_its_later_work(box, first, second):
    second.run("synapse-git release basket")
    first.event("UserPromptSubmit", prompt="write the docs")
    first.write("docs.txt")
    heard = first.heard()
    assert 'Do not go on with the task "Add a basket.' in heard
    assert "claim it again" not in heard
    assert f"passed to {second.name}" in first.run("synapse-git commit -m docs").text
    assert first.dry_run("git clean -fd").refusal
    assert uncommitted(box) == ["notes.txt", "src/basket.txt"]


def test_lines_restored_by_an_undo_also_pass_to_the_successor(box, first, claude):
    first.event("Stop")
    first.event("UserPromptSubmit", prompt="second thoughts")
    first.write("src/basket.txt", "something else entirely\n")
    first.run("rm notes.txt")
    first.event("Stop")
    second = claude("second")
    second.event("UserPromptSubmit", prompt="finish it")
    second.run(TAKE_OVER, yes=True)
    second.write("own.txt")
    second.event("Stop")
    assert "undo claude-1 -- src/basket.txt" in box.synapse("undo", second.name).text
    box.done("synapse-git", "undo", first.name, "2")
    assert "undid changes of claude-1" in second.heard_by_next_call()
    second.run("synapse-git commit -m basket")
    assert uncommitted(box) == []


def test_passed_lines_stay_passed_through_a_stash_and_a_split(box, second):
    second.run("git stash -qu")
    second.run("git stash pop -q")
    second.run("synapse-git split basket")
    assert uncommitted(box) == []


def test_a_second_successor_gets_the_original_request_and_lines(box, second, claude):
    second.exit()
    third = claude("third")
    assert "plums" in third.run(f"synapse-git adopt {second.name} --take-over").text
    third.run("synapse-git commit -m basket")
    assert uncommitted(box) == []


def test_a_takeover_frees_all_of_the_predecessors_overlapping_tasks(box, first, claude):
    first.run("synapse-git claim src/basket.txt -t part")
    first.exit()
    box.done("git", "config", "synapse.guard.showTask", "false")
    heir = claude("heir")
    report = heir.run(TAKE_OVER).text
    assert "4711" in report
    assert "plums" not in report
    heir.run("synapse-git claim src -t basket && synapse-git commit -m basket")


def test_an_agent_is_reminded_of_its_task_after_clear(first):
    first.end_session(reason="clear")
    assert "checkpoint --show -t basket" in first.start_session("cleared", source="clear").told


def test_a_handoff_made_by_an_older_release_survives_the_upgrade(box, tmp_path):
    program = Installation(tmp_path / "program", "9a4b012")
    program.activate(box)
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    giver, taker = (SimulatedAgent.started(box, route=routes.OwnProcess) for _ in range(2))
    giver.write("src/basket.txt")
    giver.run("synapse-git claim src -t basket && synapse-git handoff claude-2 -t basket")
    box.stop_hub()
    program.upgrade()
    box.done("sh", "-c", "synapse-git install && synapse-git agents install claude --user")
    assert box.synapse("status", "basket", "--json").json()["givers"][0]["owner"] == "claude-1"
    taker.run("synapse-git release basket && synapse-git commit -m basket")
    assert uncommitted(box) == []


@pytest.mark.parametrize("discard", ["synapse-git undo", "git restore src/a.py"])
def test_a_failed_sessions_request_can_be_taken_over_without_uncommitted_work(box, repo, claude, discard):
    first = claude("first")
    first.play_turn("remove the plums", ["echo unwanted >src/a.py"])
    box.done(*discard.split())
    first.event("UserPromptSubmit", prompt="add the pears")
    first.event("StopFailure", error="rate_limit")
    first.exit()
    heir = claude("heir")
    assert "adopt claude-1 --take-over" in heir.introductions[0]
    report = heir.run(TAKE_OVER).text
    assert "pears" in report
    assert "plums" not in report


def test_only_the_user_can_take_passed_lines_from_a_working_successor(box, first, second, claude):
    second.run("synapse-git release basket")
    first.exit()
    third = claude("third")
    assert "already taken over" in third.run(TAKE_OVER, check=False).text
    assert "NOT_OWNER" in third.run("synapse-git undo claude-1", check=False).text
    box.done("synapse-git", "adopt", second.name, "--to", "you")
    assert "+the basket" in box.done("synapse-git", "diff", "you")


def test_a_withdrawn_handoff_gives_nothing_to_a_later_session_of_that_name(box, first, claude):
    first.run("synapse-git handoff claude-2 -t basket && synapse-git release basket --force --reason mistake")
    stranger = claude("stranger")
    stranger.write("docs.txt")
    stranger.run("synapse-git commit -m docs")
    assert uncommitted(box) == ["notes.txt", "src/basket.txt"]


def test_a_recipient_without_hooks_keeps_and_commits_the_passed_lines(box, first, claude):
    first.run(f"synapse-git handoff bob -t basket && synapse-git handoff {claude('other').name}")
    box.write("src/by_bob.txt", "the rest\n")
    box.done("synapse-git", "commit", "-m", "basket", "--agent", "bob")
    assert uncommitted(box) == ["notes.txt"]


def test_the_takeover_report_lists_only_open_requests_and_shortens_long_ones(box, repo, claude):
    first = claude("first")
    first.play_turn("add the plums", ["echo plums >plums.txt", "synapse-git commit -m one"])
    first.play_turn("add the figs", ["echo figs >one.txt", "synapse-git commit -m two"])
    first.play_turn("go on", ["echo more figs >two.txt"])
    first.play_turn("It fails:\n" + "  at a step\n" * 500 + "Keep the schema.", [])
    first.play_turn("Done!", [])
    first.exit()
    report = claude("heir").run(TAKE_OVER).result.out
    assert re.findall(r"\d\. > (.*)", report) == ["add the figs", "It fails:"]
    assert "> Keep the schema.\n" in report
    assert report.count("at a step") < 200


def test_a_successor_is_pointed_to_the_task_of_a_failed_run(box, repo, claude):
    first = claude("first")
    first.play_turn("add a login", ["echo half >login.txt", "synapse-git run -t login src -- false"])
    first.exit()
    assert "synapse-git status login" in claude("heir").run(TAKE_OVER).result.out


def test_status_hides_chat_only_sessions_and_offers_no_takeover_of_finished_work(box, repo, claude):
    finished, chat = claude("finished"), claude("chat")
    finished.play_turn("add the plums", ["echo plums >plums.txt", "synapse-git commit -m one"])
    chat.play_turn("make up a title", [])
    shown = claude("reader").run("synapse-git status").result.text
    assert finished.name in shown
    assert chat.name not in shown
    assert "--take-over" not in shown


def test_a_predecessor_that_gets_its_lines_back_is_not_told_to_stop(box, first, second):
    second.event("Stop")
    box.done("synapse-git", "adopt", second.name, "--to", first.name)
    box.done("synapse-git", "handoff", first.name, "-t", "basket", "--agent", second.name)
    first.event("UserPromptSubmit", prompt="go on")
    first.run("synapse-git commit -m basket")
    assert "Do not go on" not in first.heard()
    assert uncommitted(box) == []
