"""`undo`, `redo` and `turns` typed in an agent's terminal, either as the whole prompt or after ``!``."""

import json
import os
import signal
import sys
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import partial

import pytest

from synapse_git.agents import prompt_keys
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import until

ATTENDED = {"CLAUDE_CODE_SESSION_ATTENDED": "1"}
# A hook whose command outlasts it on any machine. A stalled hub is not enough, since `turns` does not wait for it.
RUN_ORDER = """
import os, sys, time
from synapse_git.agents.prompt_keys import KeyOrder
from synapse_hooks import key_command
hook = os.getpid()
def outlast_hook():
    while os.getppid() == hook:
        time.sleep(0.01)
os.register_at_fork(after_in_child=outlast_hook)
print(key_command.run(KeyOrder.decode(sys.argv[1]), os.environ, time.monotonic() + 0.2))
"""


@pytest.fixture
def agent(box):
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude")
    return SimulatedAgent.started(box, route=OwnProcess, env=ATTENDED)


def turn(agent, number, path="src/a.py"):
    agent.event("UserPromptSubmit", prompt=f"wish {number}")
    agent.write(path, f"a = {number}\n")
    return agent.event("Stop")


def typed(agent, prompt):
    """Type ``prompt``. Return what the user sees instead of an answer, or None if the model gets it."""
    payload = {"session_id": agent.session, "cwd": str(agent.cwd), "prompt": prompt}
    (ended,) = agent.fire("UserPromptSubmit", json.dumps(payload).encode())
    match json.loads(ended.out):
        case {"continue": False, "stopReason": shown} | {"decision": "block", "reason": shown}:
            return shown
    return None


def value(box, path="src/a.py"):
    return int((box.cwd / path).read_text().split()[-1])


def run_advice(agent, shown):
    command = shown[shown.rindex("synapse-git undo ") :]
    ended = agent.shell(command)
    assert ended.code == 0, ended.text


@contextmanager
def stalled_hub(box):
    pid = int((box.state / "pipes/pid").read_text())
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


@pytest.mark.parametrize("prompt", ["undo that", "/undo", "undo 3 lines", "undo --force", "undo\n3", "undo3", ""])
def test_only_a_keyword_with_optional_numbers_is_a_command(prompt):
    assert prompt_keys.command_of(prompt) == []


def test_keywords_run_as_the_user_and_start_no_turn(box, agent):
    turn(agent, 10)
    turn(agent, 20)
    shown = typed(agent, " Undo\n")
    assert "wish 20" in shown and "Only files" not in shown and value(box) == 10
    assert "Redid" in typed(agent, "redo") and value(box) == 20
    assert "Undid" in typed(agent, "undo 1, 2") and value(box) == 1
    listed = typed(agent, "turns 1")
    assert "wish 20" in listed and "wish 10" not in listed
    told = agent.event("UserPromptSubmit", prompt="go on").told
    assert "The user has undone your changes from turns 1 and 2" in told and "Do not act on them" in told


def test_an_ambiguous_bare_keyword_goes_to_the_model(box, agent):
    turn(agent, 10)
    turn(agent, 20)
    agent.play_turn("open a ticket", ["true"])
    assert "Undid" in typed(agent, "undo 2")
    for word in ("undo", "redo"):
        assert typed(agent, word) is None
        agent.event("Stop")
    assert value(box) == 10


def test_bare_undo_does_not_revert_the_models_own_undo(box, agent):
    box.done("git", "config", "synapse.guard.showTask", "false")
    turn(agent, 5, "src/b.py")
    turn(agent, 10)
    turn(agent, 20)
    agent.play_turn("why?", [])
    assert typed(agent, "undo") is None
    agent.write("src/a.py", "a = 10\n")
    agent.event("Stop")
    shown = typed(agent, "undo")
    assert "itself an undo" in shown
    assert box.synapse("undo").code == 1 and value(box) == 10
    run_advice(agent, shown)
    assert value(box) == 1
    box.done("synapse-git", "undo")
    assert (value(box), value(box, "src/b.py")) == (1, 1)


def test_a_keyword_goes_to_a_working_agent_unless_it_was_interrupted(box, agent):
    transcript = box.write("transcript.jsonl", "", cwd=box.home)
    agent.in_every_payload = {"transcript_path": str(transcript)}
    turn(agent, 10)
    agent.event("UserPromptSubmit", prompt="more")
    assert typed(agent, "undo 1") is None and value(box) == 10
    agent.event("UserPromptSubmit", prompt="no, go on")
    agent.write("src/a.py", "a = 20\n")
    message = {"content": [{"type": "text", "text": "[Request interrupted by user]"}]}
    transcript.write_text(json.dumps({"type": "user", "message": message, "timestamp": datetime.now(UTC).isoformat()}))
    assert "Undid" in typed(agent, "undo") and value(box) == 10


def test_a_keyword_that_codex_had_queued_changes_nothing(box, agent):
    box.done("synapse-git", "agents", "install", "codex")
    screen, terminal = os.openpty()
    codex = SimulatedAgent.started(box, program="codex", route=partial(OwnProcess, terminal=os.ttyname(terminal)))
    try:
        turn(codex, 10)
        assert "before the turn ended" in typed(codex, "undo") and value(box) == 10
    finally:
        codex.exit()
        os.close(screen)
        os.close(terminal)


def test_undo_of_a_partly_committed_turn_only_prints_working_advice(box, agent):
    agent.play_turn("two files", ["echo 'a = 10' >src/a.py", "echo 'b = 10' >src/b.py", "git commit -m a src/a.py"])
    shown = typed(agent, "undo")
    assert "Nothing was changed" in shown and (value(box), value(box, "src/b.py")) == (10, 10)
    run_advice(agent, shown)
    assert (value(box), value(box, "src/b.py")) == (1, 1)


def test_undo_does_not_remove_a_possible_user_save_unasked(box, agent):
    agent.event("UserPromptSubmit", prompt="build")
    with agent.calling("Bash", command="npm run build"):
        box.write("new.py", "saved = 1\n")
    agent.write("src/a.py", "a = 10\n")
    agent.event("Stop")
    shown = typed(agent, "undo")
    assert "may be yours" in shown and value(box) == 10 and (box.cwd / "new.py").exists()
    for words in ("undo", f"undo {agent.name}"):
        after_mark = agent.shell(f"synapse-git {words}")
        assert after_mark.code == 1 and "may be yours" in after_mark.text and (box.cwd / "new.py").exists()
    run_advice(agent, shown)
    assert value(box) == 1 and not (box.cwd / "new.py").exists()


def test_undo_of_a_shell_command_says_only_files_were_restored(box, agent):
    agent.play_turn("migrate", ["echo 'a = 10' >src/a.py"])
    assert "Only files went back" in typed(agent, "undo") and value(box) == 1


@pytest.mark.real_deadlines
def test_a_keyword_during_a_hub_stall_is_blocked_and_never_run(box, agent):
    turn(agent, 10)
    with stalled_hub(box):
        assert "Nothing was changed" in typed(agent, "undo")
    assert len(box.synapse("turns", "--json").json()["turns"]) == 1
    assert "+a = 10" in box.done("synapse-git", "diff")


def test_an_undo_that_outlasts_its_hook_is_finished_once(box, agent):
    turn(agent, 10)
    turn(agent, 20)
    order = prompt_keys.KeyOrder(["undo"], agent.name, str(box.cwd), prompt_keys.PromptBlock({}, "reason"))
    with stalled_hub(box):
        assert "goes on in the background" in box.done(sys.executable, "-c", RUN_ORDER, order.encode())
        assert "was not started" in box.done(sys.executable, "-c", RUN_ORDER, order.encode())
    until(lambda: "(undone)" in typed(agent, "turns"))
    assert value(box) == 10


@pytest.mark.parametrize("prompt", ["turns", "go on"])
def test_the_next_prompt_shows_the_refusal_of_a_slow_undo_once(box, agent, prompt):
    def answer():
        return typed(agent, prompt) if prompt == "turns" else agent.event("UserPromptSubmit", prompt=prompt).shown

    agent.play_turn("commit", ["echo 'a = 10' >src/a.py", "git commit -am a"])
    order = prompt_keys.KeyOrder(["turns"], agent.name, str(box.cwd), prompt_keys.PromptBlock({}, "reason"))
    with stalled_hub(box):
        assert "in a terminal" in box.done(sys.executable, "-c", RUN_ORDER, order.encode())
        order = order._replace(arguments=["undo", "1"])
        assert "goes on in the background" in box.done(sys.executable, "-c", RUN_ORDER, order.encode())
    until(lambda: "--committed" in answer())
    assert "--committed" not in answer()


def test_the_first_editing_turn_shows_the_undo_hint_once(box, agent):
    """The hint appears only if the keywords are enabled and a user is present."""
    box.done("git", "config", "synapse.agents.keys", "false")
    assert not turn(agent, 10).shown
    assert typed(agent, "undo") is None
    box.done("git", "config", "--unset", "synapse.agents.keys")
    assert not agent.event("Stop").shown
    assert turn(agent, 20).shown.endswith("undo")
    assert not turn(agent, 30).shown
    assert not turn(SimulatedAgent.started(box, route=OwnProcess), 40, "src/b.py").shown


def test_the_undo_hint_waits_for_a_turn_that_is_not_committed(box, agent):
    agent.event("UserPromptSubmit", prompt="commit")
    agent.write("src/a.py", "a = 10\n")
    agent.run("git commit -qam a")
    assert not agent.event("Stop").shown
    assert turn(agent, 20).shown.endswith("undo")


@pytest.mark.parametrize("after_mark", [False, True])
def test_a_keyword_affects_only_the_agent_it_is_typed_in(box, agent, after_mark):
    def enter(session, words):
        if after_mark:
            return session.shell(f"synapse-git {words}").text
        return typed(session, words)

    other = SimulatedAgent.started(box, route=OwnProcess)
    turn(agent, 10)
    turn(other, 20, "src/b.py")
    assert "wish 20" not in enter(agent, "turns")
    assert "wish 10" in enter(agent, "undo")
    assert "Nothing to undo" in enter(agent, "undo")
    assert "wish 20" in enter(other, "undo 1")
    assert "wish 10" in enter(agent, "redo")
    assert (value(box), value(box, "src/b.py")) == (10, 1)


@pytest.mark.parametrize("has_heard", [False, True])
def test_the_agent_is_notified_which_of_two_undos_still_applies(box, agent, has_heard):
    turn(agent, 10)
    turn(agent, 20)
    box.done("synapse-git", "undo")
    box.done("synapse-git", "undo")
    if has_heard:
        agent.heard_by_next_call()
    box.done("synapse-git", "redo")
    heard = agent.heard_by_next_call()
    assert "wish 20" in heard and "wish 10" not in heard and "are back" not in heard
    assert not agent.heard_by_next_call()
    box.done("synapse-git", "redo")
    assert "your changes in src/a.py are back" in agent.heard_by_next_call()


def test_bare_undo_stops_at_a_turn_from_before_clear(box, agent):
    turn(agent, 2)
    agent.start_session("cleared", source="clear")
    shown = typed(agent, "undo")
    assert "before /clear" in shown and value(box) == 2
    run_advice(agent, shown)
    assert value(box) == 1


def test_ranges_are_read_as_people_type_them(box, agent):
    turn(agent, 2)
    turn(agent, 3)
    assert "wish 3" in typed(agent, "turns 1-2")
    typed(agent, "undo 2 - 2")
    assert value(box) == 2
    assert "Skipping turn 9" in typed(agent, "redo 2,9")
    assert value(box) == 3
    assert "+a = 3" in box.done("synapse-git", "diff", "src/a.py:1:5")
