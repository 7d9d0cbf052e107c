"""The user approves a tool call, either in the agent program's own prompt or with ``allow``."""

import json
import os
import pty
import subprocess
import time
from contextlib import suppress
from functools import partial

import pytest

from synapse_git.agents import pending_calls
from synapse_git.agents.pending_calls import PendingCall
from synapse_git.base.constants import ALLOW_SECONDS
from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import PROGRAMS
from tests.support.waiting import until

RESET = "git reset -q --hard"


def test_an_approved_discard_is_logged_and_recoverable(box, repo, claude):
    """The agent gets no loss report, and the approval counts only once."""
    session = claude("one")
    file = box.write("src/a.py", "by hand\n")
    assert "src/a.py" in session.run(RESET, check=False).question
    assert file.read_text() == "by hand\n"
    done = session.run(RESET, yes=True, check=False)
    assert (done.status, done.text) == (0, "")
    events = box.synapse("log", "--json").out
    assert events.count('"allowed"') == 1
    assert box.synapse("allow", "--list", "--json").json()["waiting"] == []
    box.done("synapse-git", "recover", "src/a.py")
    assert file.read_text() == "by hand\n"
    assert session.run(RESET, check=False).question


def test_a_command_refused_by_a_git_hook_asks_when_repeated(box, repo, claude):
    session = claude("one")
    box.write("src/a.py", "by hand\n")
    (box.home / "commit.sh").write_text("git commit -qam all\n")
    first = session.run("sh ~/commit.sh", yes=True, check=False)
    assert (first.status, first.question) == (1, "")
    assert "repeat exactly the same command" in first.result.text
    second = session.run("sh ~/commit.sh", yes=True, check=False)
    assert second.status == 0
    assert "src/a.py" in second.question
    box.write("src/a.py", "by hand again\n")
    assert session.run("sh ~/commit.sh", check=False).status == 1


def test_allow_approves_one_command_of_one_session_once(box, repo):
    box.done("synapse-git", "agents", "install", "codex")
    codex = partial(SimulatedAgent, box, repo, program="codex", route=InstalledHooks)
    first, second = codex("one"), codex("two")
    box.write("src/a.py", "by hand\n")
    assert "no call is waiting" in box.synapse("allow").err
    assert "synapse-git allow" in first.begin_command(RESET).text
    shown = box.done("synapse-git", "allow")
    assert f"$ {RESET}" in shown
    assert "src/a.py" in shown
    box.stop_hub()
    assert second.begin_command(RESET).text
    assert first.begin_command(f"{RESET} HEAD").text
    assert first.begin_command(RESET).text == ""
    assert first.begin_command(RESET).text

    several = box.synapse("allow", "--json")
    assert (several.code, several.json()["allowed"]) == (1, None)
    (chosen,) = (one["id"] for one in several.json()["waiting"] if one["agent"] == "codex-2")
    assert box.synapse("allow", chosen, "--json").json()["allowed"]["command"] == RESET
    # The approval was for the user's work, not for what another agent has written since.
    first.begin_edit(repo / "src/b.py")
    box.write("src/b.py", "by an agent\n")
    first.end_edit(repo / "src/b.py")
    assert "codex-1" in second.begin_command(RESET).text


def test_a_declined_prompt_does_not_approve_the_next_command(box, repo):
    box.done("synapse-git", "agents", "install", "copilot")
    session = SimulatedAgent(box, repo, "one", program="copilot", route=InstalledHooks)
    box.write("src/a.py", "by hand\n")
    assert session.begin_command(RESET).decision == "ask"
    assert session.begin_command("sh commit.sh").text == ""
    assert "src/a.py" in box.git("commit", "-qam", "all").err


def test_an_agent_cannot_allow(box, repo, claude):
    session = claude("one")
    box.write("src/a.py", "by hand\n")
    assert session.run(RESET, check=False).question
    (box.home / "yes.sh").write_text("unset CLAUDECODE CLAUDE_CODE_SESSION_ID\nsynapse-git allow\n")
    assert session.run("synapse-git allow", check=False).status == 1
    assert "NOT_AUTHORISED" in session.run("sh ~/yes.sh", check=False).result.text
    assert session.run(RESET, check=False).question


def test_an_approval_expires_and_control_characters_are_not_printed(box, monkeypatch):
    call = PendingCall("codex-1", "one", "/somewhere", "rm a\x1b[2J\nrm b", "a is yours")
    pending_calls.put(box.env, call)
    shown = box.done("synapse-git", "allow")
    assert "\x1b" not in shown
    assert "  $ rm b\n" in shown
    assert pending_calls.find(box.env, call).allowed
    later = time.time() + ALLOW_SECONDS
    monkeypatch.setattr(time, "time", lambda: later)
    assert pending_calls.find(box.env, call) is None


def test_status_shows_a_question_once_until_the_user_declines(box, repo, claude):
    """The call comes from a nested worktree. The hub learns of the decline from the transcript."""
    box.done("git", "worktree", "add", "-q", ".claude/worktrees/x")
    inner = repo / ".claude/worktrees/x"
    claude("outer").append("src/b.py")
    session, transcript = claude("one", cwd=inner), box.home / "transcript.jsonl"
    box.write("src/a.py", "by hand\n", cwd=inner)
    assert session.begin_command(RESET, tool_use_id="call-1", transcript_path=str(transcript)).question
    assert box.done("synapse-git", "status").count("asks you") == 1
    result = {"tool_use_id": "call-1", "is_error": True, "content": "The user doesn't want to proceed."}
    transcript.write_text(json.dumps({"message": {"content": [result]}}) + "\n")
    until(lambda: "asks you" not in box.done("synapse-git", "status"))


def test_an_agent_that_edits_again_is_no_longer_shown_as_asking(box, repo, claude):
    """The user can still allow its earlier call."""

    def is_shown():
        return any(row["asks"] for row in box.synapse("status", "--json").json()["agents"])

    session = claude("one")
    box.write("src/a.py", "by hand\n")
    assert session.run(RESET, check=False).question
    session.run("git status")
    assert is_shown()
    session.append("src/b.py")
    assert not is_shown()
    box.done("synapse-git", "allow")
    session.run(RESET)


@pytest.mark.parametrize("how", ["exit", "kill", "clear"])
def test_questions_and_unused_approvals_end_with_their_session(box, repo, claude, how):
    first, other = claude("one"), claude("other")
    box.write("src/a.py", "by hand\n")
    assert first.run(RESET, check=False).question
    box.done("synapse-git", "allow")
    assert first.run("git stash", agent_id="sub", check=False).question
    assert other.run(RESET, check=False).question
    if how == "clear":
        first.end_session(reason="clear")
    else:
        first.exit(suddenly=how == "kill")
    until(lambda: [call.session for call in pending_calls.waiting(box.env)] == ["other"])
    assert claude("one", "resume").run(RESET, check=False).question


@pytest.mark.parametrize(("attended", "left"), [("1", []), ("0", ["git stash"])])
def test_the_next_prompt_ends_a_question_only_in_an_attended_session(box, claude, monkeypatch, attended, left):
    monkeypatch.setitem(box.env, "CLAUDE_CODE_SESSION_ATTENDED", attended)
    session = claude("one")
    box.write("src/a.py", "by hand\n")
    assert session.run(RESET, check=False).question
    box.done("synapse-git", "allow")
    assert session.run("git stash", check=False).question
    session.event("Stop")
    session.event("UserPromptSubmit", prompt="<task-notification>done")
    assert len(pending_calls.waiting(box.env)) == 1
    session.event("UserPromptSubmit", prompt="go on")
    assert [call.command for call in pending_calls.waiting(box.env)] == left
    session.run(RESET)


def typed_at_a_terminal(box, *arguments, answer, meanwhile=lambda: None):
    """Run ``allow`` in a terminal, and type ``answer`` if it asks. Return its status and output."""
    ours, theirs = pty.openpty()
    command = [PROGRAMS / "synapse-git", "allow", *arguments]
    with subprocess.Popen(command, env=box.env, cwd=box.home, stdin=theirs, stdout=theirs, stderr=theirs) as process:
        os.close(theirs)
        shown = b""
        with open(ours, "r+b", buffering=0) as terminal, suppress(OSError):  # Linux ends a terminal with EIO
            while more := terminal.read(4096):
                shown += more
                if shown.endswith(b"[y/N] "):
                    meanwhile()
                    terminal.write(answer)
    return process.returncode, shown.decode()


@pytest.mark.parametrize(
    ("arguments", "answer", "allowed"),
    [((), b"\n", False), (("--json",), b"\x04", False), ((), b"Y\n", True), (("--yes",), b"n\n", True)],
)
def test_on_a_terminal_allow_shows_the_call_and_asks(box, arguments, answer, allowed):
    call = PendingCall("codex-1", "one", "/somewhere", "rm a", "a is yours")
    pending_calls.put(box.env, call)
    status, shown = typed_at_a_terminal(box, *arguments, answer=answer)
    assert shown.count("$ rm a") == 1
    assert (status, pending_calls.find(box.env, call).allowed) == (0 if allowed else 1, allowed)


def test_an_approval_counts_only_for_the_question_that_was_shown(box):
    call = PendingCall("codex-1", "one", "/somewhere", "rm a", "a is yours")
    pending_calls.put(box.env, call)
    more_at_stake = partial(pending_calls.put, box.env, call._replace(reason="a and b are yours"))
    status, shown = typed_at_a_terminal(box, answer=b"y\n", meanwhile=more_at_stake)
    assert (status, pending_calls.find(box.env, call).allowed) == (1, False)
    assert "expired or changed" in shown


def test_a_question_stored_by_the_previous_release_can_be_allowed(box):
    pending_calls.put(box.env, PendingCall("codex-1", "one", "/somewhere", "rm a"))
    (file,) = box.home.glob("**/pending-calls/*")
    file.write_text(
        json.dumps({key: value for key, value in json.loads(file.read_text()).items() if key != "prompted"})
    )
    assert "$ rm a" in box.done("synapse-git", "allow")


def test_allow_picks_the_call_in_the_current_repository(box, repo):
    pending_calls.put(box.env, PendingCall("codex-1", "one", "/elsewhere", "rm there"))
    pending_calls.put(box.env, PendingCall("codex-2", "two", str(repo / "src"), "rm here"))
    assert "$ rm here" in box.done("synapse-git", "allow")
    assert [call.command for call in pending_calls.waiting(box.env)] == ["rm there"]


def test_declining_the_prompt_ends_the_wait(box, repo, claude, monkeypatch):
    monkeypatch.setitem(box.env, "CLAUDE_CODE_SESSION_ATTENDED", "1")
    session = claude("one")
    box.write("src/a.py", "by hand\n")
    assert session.run(RESET, check=False).question
    assert pending_calls.awaited(box.env)
    session.event("Stop")
    assert not pending_calls.awaited(box.env)


@pytest.mark.parametrize("attended", ["1", "0"])
def test_a_question_is_worded_for_either_the_user_or_the_agent(box, repo, attended):
    agent = SimulatedAgent.started(box, repo, env={ATTENDED: attended})
    box.write("src/b.py", "by hand\n")
    agent.write("src/a.py")
    asked = agent.dry_run("git add -A && git commit -m all").reason
    assert "the user's uncommitted edits in src/b.py" in asked
    assert ("a no runs none of it." if attended == "1" else "None of this call ran.") in asked
    assert ("only your own" in asked, "name it" in asked) == (attended == "0",) * 2
    assert "git commit -m all -- src/a.py" in asked
