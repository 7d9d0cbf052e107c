"""Tests who owns work after a session is cleared, forked or ended, and that running subagents are kept apart."""

import json
import os
from contextlib import ExitStack
from functools import partial

import pytest

from synapse_git.agents import running_calls
from synapse_git.agents.running_calls import RunningCall
from synapse_git.client import hub_client
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import until

COMMIT_ALL = "git add -A && git commit -qm all"


def name_of(session, **options):
    said = session.run("synapse-git claim --json -t who who.txt && synapse-git release -t who", **options).text
    return said.split('"owner":')[1].split('"')[1]


def test_clear_and_fork_keep_the_agents_name_work_and_commits(box, repo, claude):
    box.done("git", "config", "synapse.guard.share", "false", cwd=repo)
    first, other = claude("one"), claude("other")
    other.append("docs/other.md")
    first.append("src/a.py")
    first.run("git commit -qm first src/a.py")
    for reason, source in (("clear", "clear"), ("resume", "fork")):
        first.append("src/a.py", source)
        first.end_session(reason=reason)
        first.start_session(source, source=source)
        assert "held by claude-1" in other.append("src/a.py", check=False).refusal
        first.run("git commit -q --amend -m amended src/a.py")
    assert name_of(first) == "claude-1"
    assert box.done("git", "status", "--porcelain") == "?? docs/other.md\n"


def test_resuming_the_chat_from_before_a_clear_keeps_its_work(repo, claude):
    first, other = claude("one"), claude("other")
    other.append("docs/other.md")
    first.append("src/a.py")
    for source, session_id in (("clear", "two"), ("resume", "one")):
        first.end_session(reason=source)
        first.start_session(session_id, source=source)
    first.run("git restore src/a.py")


@pytest.mark.parametrize("in_terminal", [True, False])
def test_a_new_chat_takes_over_from_an_idle_one_only_in_a_terminal(box, repo, in_terminal):
    box.done("synapse-git", "agents", "install", "codex", "--user")
    with ExitStack() as stack:
        terminal = [stack.enter_context(os.fdopen(end)).fileno() for end in os.openpty()][1]
        route = partial(OwnProcess, terminal=os.ttyname(terminal) if in_terminal else "")
        chat = SimulatedAgent.started(box, repo, "one", program="codex", route=route)
        stack.callback(chat.exit)
        chat.append("src/a.py")
        chat.event("Stop")
        chat.start_session("two", source="startup")
        assert bool(chat.append("src/a.py", check=False).refusal) != in_terminal
        chat.event("Stop")
        chat.session = "one"
        chat.append("src/a.py")


def test_a_starting_hub_frees_files_of_a_session_that_died_meanwhile(box, repo, claude):
    killed, other = claude("one"), claude("other")
    killed.append("src/a.py")
    killed.run("synapse-git claim docs")
    other.append("src/b.py")
    box.stop_hub()
    killed.exit(suddenly=True)

    def held_at_start():
        """Start the hub, return the claimed paths, and stop it again.

        A busy hub may answer before its check at startup, so the caller retries. Restarting the hub for each try keeps
        its periodic check out of the test.
        """
        box.done("synapse-git", "hub", "start")
        held = sorted(*claim["paths"] for claim in hub_client.claims(box.env))
        box.stop_hub()
        return held

    until(lambda: held_at_start() == ["docs", "src/b.py"])
    assert not other.append("src/a.py", check=False).refusal


def test_a_fork_in_a_new_process_keeps_the_work_as_its_own(box, repo, claude):
    first = claude("one")
    first.append("src/a.py")
    first.exit()
    claude("two", "fork").run("git reset -q --hard")
    assert box.done("git", "status", "--porcelain") == ""


def test_a_name_is_not_reused_while_its_work_is_in_the_stash(box, repo, claude):
    evening = claude("evening")
    evening.append("src/a.py")
    evening.run("git stash -q")
    evening.exit()
    morning = claude("morning")
    assert name_of(morning) == "claude-2"
    morning.run("git stash pop -q")
    assert "src/a.py" in morning.run("git reset -q --hard", check=False).question
    morning.run(COMMIT_ALL)


def test_subagents_are_separate_writers_until_they_finish(box, repo, claude):
    """A finished subagent's work belongs to its session."""
    session = claude("one")
    session.append("src/a.py", agent_id="x")
    session.append("src/b.py", agent_id="y")
    session.append("src/aside.py", agent_id="y")
    session.run("git stash push -q --include-untracked -- src/aside.py", agent_id="y")
    session.run("synapse-git claim docs -t docs", agent_id="y")
    x, y = name_of(session, agent_id="x"), name_of(session, agent_id="y")
    assert x != y
    assert x.startswith("claude-1/")
    # Only Git's hook sees what a script commits.
    (box.home / "commit.sh").write_text("git commit -qam all\n")
    assert y in session.run("sh ~/commit.sh", agent_id="x", check=False).result.text
    assert "has committed" not in session.run("git commit -qm a src/a.py", agent_id="x").text
    session.event("SubagentStop", agent_id="y")
    session.append("docs/guide.md", agent_id="x")
    session.run("git stash pop -q", agent_id="x")
    session.run(COMMIT_ALL, agent_id="x")
    assert box.done("git", "status", "--porcelain") == ""


def test_an_interrupted_subagent_has_finished_once_nothing_runs_in_the_background(repo, claude):
    session = claude("one")
    session.append("src/a.py", agent_id="x")
    session.event("Stop", background_tasks=[{"id": "x", "type": "subagent"}])
    assert session.run("git restore src/a.py", agent_id="y", check=False).refusal
    session.event("Stop", background_tasks=[])
    assert "handed task" not in session.run("true").text
    session.run("git restore src/a.py", agent_id="y")


def test_a_shell_command_typed_by_the_user_runs_as_the_user(box, repo, claude):
    session = claude("one")
    box.write("src/a.py", "by hand\n")
    (box.home / "commit.sh").write_text("git commit -qam all\n")
    assert session.run("sh ~/commit.sh", check=False).status == 1
    session.begin_command("git status")
    assert session.shell("git commit -qam mine").code == 0


def test_a_declined_edit_keeps_no_claim(repo, claude):
    first, second = claude("one"), claude("two")
    first.append("src/b.py")
    for path, go_on in (("src/a.py", lambda: first.run("true")), ("new.py", lambda: first.event("PostToolBatch"))):
        first.begin_edit(repo / path, "write")
        assert second.append(path, check=False).refusal
        go_on()
        second.append(path)
    assert second.append("src/b.py", check=False).refusal


def test_a_decline_that_no_hook_reports_is_read_from_the_transcript(box, repo, claude):
    first, second = claude("one"), claude("two")
    transcript = box.home / "transcript.jsonl"
    first.begin_edit(repo / "src/a.py", "write", tool_use_id="call-1", transcript_path=str(transcript))
    assert second.append("src/a.py", check=False).refusal
    result = {"tool_use_id": "call-1", "is_error": True, "content": "The user doesn't want to proceed."}
    transcript.write_text(json.dumps({"message": {"content": [result]}}) + "\n")
    until(lambda: not box.synapse("status", "--json").json()["claims"])


@pytest.mark.parametrize(
    ("line", "agent"),
    [
        (["bash", "-c", """eval 'git commit -m '"'"'one thing'"'"' && make' && pwd -P"""], "long"),
        (["bash", "-c", "eval 'rtk git commit -m \"one thing\" && rtk make'"], "long"),
        (["bash", "-c", "eval 'git commit' && pwd -P"], "short"),
        (["git", "push", "origin"], "last"),
        (["git", "merge", "topic"], None),
    ],
)
def test_a_process_is_matched_with_the_call_that_started_it(line, agent):
    commands = {"short": "git commit", "long": "git commit -m 'one thing' && make", "last": "cd x && git push origin"}
    calls = [RunningCall(name, "", "", "", command, 0.0) for name, command in commands.items()]
    found = running_calls.best_match(calls, [line])
    assert (found and found.agent) == agent
