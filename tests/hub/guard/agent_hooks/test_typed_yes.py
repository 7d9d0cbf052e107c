"""Typing ``allow`` as a prompt approves what was shown at the end of the turn, and nothing else."""

import os
import pty

import pytest

from synapse_git.agents import pending_calls
from tests.hub.guard.agent_hooks.codex_chat import Chat

RESET = "git reset -q --hard"


@pytest.fixture
def chat(box, repo):
    box.done("synapse-git", "agents", "install", "codex")
    box.write("src/a.py", "by hand\n")
    ours, theirs = pty.openpty()
    chat = Chat(box, os.ttyname(theirs))
    chat.prompt("throw it all away")
    yield chat
    chat.agent.route.close()
    os.close(ours)
    os.close(theirs)


def test_allow_covers_the_shown_call_and_one_retry(box, repo, chat):
    assert "type just `allow`" in chat.run(RESET)
    shown = chat.read_and_answer("Yes, allow")
    assert f"$ {RESET}" in shown and "the user's uncommitted edits in src/a.py" in shown
    assert chat.run("git checkout -- .")
    lock = box.write(".git/index.lock", "")
    assert "index.lock" in chat.run(RESET)
    lock.unlink()
    assert chat.run(RESET) == ""
    box.write("src/a.py", "by hand\n")
    assert "type just `allow`" in chat.run(RESET)
    assert box.done("synapse-git", "turns", "--all").count("allow") == 0


def test_the_call_to_repeat_is_shown_whole(chat):
    command = f"{RESET}\necho {'long  ' * 100}end"
    chat.run(command)
    chat.read_and_answer()
    chat.run("true")
    assert f"Repeat exactly the same call:\n{command}" in chat.agent.heard()


def test_only_the_rest_of_a_partly_run_command_is_shown(box, chat):
    rest = "git commit -qm second"
    assert "do not repeat all of it" in chat.run(f"git commit -q --allow-empty -m first && git add -A && {rest}")
    assert "type just `allow`" in chat.run(rest)
    shown = chat.stop()
    assert f"$ {rest}" in shown
    assert "-m first" not in shown
    box.done("synapse-git", "allow")
    assert chat.run(rest) == ""
    assert not box.done("git", "status", "--porcelain")


def test_a_script_that_commits_twice_can_still_be_allowed(box, chat):
    script = box.write("twice.sh", "git commit -q --allow-empty -m first && git commit -qam second", cwd=box.home)
    line = f"sh {script}"
    assert "run that script again" in chat.run(line)
    assert "type just `allow`" in chat.run(line)
    box.done("synapse-git", "allow")
    assert chat.run(line) == ""


@pytest.mark.real_deadlines
def test_allow_typed_ahead_approves_nothing_and_says_so(chat):
    chat.run(RESET)
    chat.stop()
    assert "Nothing was allowed" in chat.prompt("allow").shown
    assert chat.run(RESET)


def test_only_allow_as_the_very_next_prompt_approves(chat):
    chat.run(RESET)
    chat.read_and_answer("yes")
    assert RESET not in chat.stop()
    chat.prompt("allow")
    assert chat.run(RESET)


@pytest.mark.parametrize("trigger", ["queue", "automation_heartbeat_scheduled"])
def test_an_automatic_prompt_neither_answers_nor_ends_a_question(box, chat, trigger):
    chat.run(RESET)
    chat.read_and_answer(trigger=trigger)
    assert [call.allowed for call in pending_calls.stored(box.env)] == [False]
    assert RESET in chat.read_and_answer(trigger="composer")
    assert chat.run(RESET) == ""


def test_an_unknown_trigger_allows_nothing_and_doctor_names_it(box, chat):
    chat.run(RESET)
    chat.read_and_answer(trigger="voice")
    assert chat.run(RESET)
    assert "Codex began a turn with the unknown trigger voice" in box.synapse("doctor").text


@pytest.mark.parametrize("path", ["src/a.py", "src/b.py"])
def test_an_approval_does_not_cover_the_users_later_saves(box, chat, path):
    chat.run(RESET)
    chat.read_and_answer()
    box.write(path, "saved later\n")
    assert path in chat.run(RESET)


def test_allow_answers_a_git_hooks_question_after_a_queued_turn(box, chat):
    command = f"sh {box.write('commit.sh', 'git commit -qam all', cwd=box.home)}"
    assert "type just `allow`" in chat.run(command)
    chat.stop()
    chat.prompt("", trigger="queue")
    assert "src/a.py" in chat.read_and_answer()
    assert chat.run(command) == ""


def test_a_first_refusal_asks_only_if_the_agent_requests_allow(box, repo, claude, chat):
    """The call would remove an idle agent's work. An unrelated "allow" in the answer does not count."""
    claude("writer").play_turn("take notes", ["echo notes >scratch.txt"])
    assert "type just `allow`" in chat.run("rm scratch.txt")
    assert "scratch.txt" not in chat.stop("The parser does not allow empty names now.")
    assert not pending_calls.waiting(box.env)

    chat.prompt("delete its scratch file")
    assert chat.run("rm scratch.txt")
    assert "claude-1 is idle" in chat.read_and_answer()
    assert chat.run("rm scratch.txt") == ""


def test_an_approval_covers_only_the_last_refused_patch(claude, chat):
    def refusal_of(patch):
        return chat.agent.begin("apply_patch", {"command": f"*** Begin Patch\n{patch}\n*** End Patch\n"}).refusal

    claude("writer").play_turn("debug it", ["echo 'print(probe)' >>src/b.py"])
    tidying = "*** Update File: src/b.py\n@@\n-print(probe)"
    assert chat.run(RESET) and refusal_of(tidying)
    assert RESET not in chat.read_and_answer()
    assert refusal_of("*** Add File: src/b.py\n+pass")
    assert not refusal_of(tidying)


def test_a_used_approval_does_not_cover_a_new_ignored_file(box, chat):
    box.write(".git/info/exclude", ".env\n")
    box.write(".env", "KEY=old\n")
    chat.run("rm .env")
    box.done("synapse-git", "allow")
    assert chat.run("rm .env") == ""
    box.write(".env", "KEY=new\n")
    assert "type just `allow`" in chat.run("rm .env")


def test_an_approval_does_not_cover_a_later_stash(box, chat):
    def stash(text):
        box.write("src/a.py", text)
        box.done("git", "stash")

    stash("first\n")
    stash("second\n")
    chat.run("git stash clear")
    box.done("synapse-git", "allow")
    stash("third\n")
    assert "type just `allow`" in chat.run("git stash clear")
