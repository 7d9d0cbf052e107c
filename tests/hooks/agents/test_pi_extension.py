"""The extension for Pi, run in Node.js with the events that Pi gives it."""

import json
import shutil
from pathlib import Path

import pytest

from synapse_hooks.agents.configuration import Configuration
from tests.simulated_agent.programs import NODE

needs_node = pytest.mark.skipif(not NODE, reason="needs Node.js")


@pytest.fixture
def extension(box):
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "pi", "--user")
    return box.home / ".pi/agent/extensions/synapse-git.js"


def results(box, extension, *events, copies=1):
    modules = [shutil.copy(extension, box.home / f"extension{number}.mjs") for number in range(copies)]
    return json.loads(box.done(NODE, Path(__file__).with_name("pi.mjs"), *modules, stdin=json.dumps(events).encode()))


def call(tool, **given):
    return {"type": "tool_call", "toolName": tool, "toolCallId": "call-1", "input": given}


@needs_node
def test_pi_is_greeted_and_blocked_from_editing_a_claimed_file(box, extension):
    box.done("synapse-git", "claim", "src/b.py", agent="ana")
    answer = {"role": "assistant", "content": [{"type": "text", "text": "Done."}], "stopReason": "stop"}
    _, _, greeting, *refused, free, _, _ = results(
        box,
        extension,
        {"type": "session_start", "reason": "startup"},
        {"type": "input", "text": "Add a cart", "source": "interactive"},
        {"type": "before_agent_start"},
        call("edit", path="src/b.py", edits=[{"oldText": "b", "newText": "c"}]),
        call("write", path=(box.cwd / "src/b.py").as_uri(), content=""),
        call("bash", command="echo x >>src/b.py"),
        call("write", path="src/new.py", content=""),
        {"type": "agent_end", "messages": [answer]},
        {"type": "agent_settled", "aborted": False},
    )
    assert "Others have claimed these files" in greeting["message"]["content"]
    assert all(result["block"] and "held by ana" in result["reason"] for result in refused)
    assert free is None
    assert 'pi-1 began turn 1: "Add a cart"' in box.done("synapse-git", "log")


@needs_node
def test_an_event_is_reported_once_if_the_extension_is_loaded_twice(box, extension):
    launcher = box.home / ".local/share/synapse-git/agent-hook"
    launcher.write_text('#!/bin/sh\necho "$2" >>"$HOME/asked"\necho {}\n')
    events = [{"type": "input", "text": "Tidy up"}, call("bash", command="make"), call("bash", command="make")]
    results(box, extension, *events, copies=2)
    assert (box.home / "asked").read_text().split() == ["input", "tool_call", "tool_call"]


@needs_node
def test_without_the_program_no_tool_is_blocked(box, extension):
    (box.home / ".local/share/synapse-git/agent-hook").unlink()
    assert results(box, extension, call("bash", command="git reset --hard")) == [None]


def test_the_extension_is_not_mistaken_for_an_outdated_opencode_plugin(box, extension):
    assert Configuration("opencode", str(extension), box.env).state()[0] == "broken"
    removed = box.synapse("uninstall", "--all", "--json").json()["agents"]
    assert [one["name"] for one in removed] == ["pi"] and not extension.exists()


def test_the_users_own_extension_of_that_name_does_not_fail_uninstalling(box, extension):
    extension.write_text("// my own helper for synapse-git\n")
    assert "NOT removed" not in box.done("synapse-git", "uninstall", "--all")
    assert extension.read_text() == "// my own helper for synapse-git\n"


@needs_node
def test_a_queued_prompt_begins_its_turn_when_it_is_delivered(box, extension):
    def queued(text, source="interactive"):
        return {"type": "input", "text": text, "source": source, "streamingBehavior": "followUp"}

    def delivered(text):
        return {"type": "message_start", "message": {"role": "user", "content": [{"type": "text", "text": text}]}}

    first = [{"type": "input", "text": "first"}, delivered("first")]
    waiting = [queued("withdrawn"), queued("automatic", "extension"), queued("second")]
    results(box, extension, *first, *waiting, delivered("automatic"), delivered("second"))
    assert 'began turn 2: "second"' in box.done("synapse-git", "log")


@needs_node
@pytest.mark.parametrize("can_block", [True, False])
def test_a_command_word_is_handled_only_if_the_extension_can_block_prompts(box, extension, can_block):
    if not can_block:  # as in a Pi that has run since before an upgrade
        extension.write_text(extension.read_text().replace(", can_block: true", ""))
    (result,) = results(box, extension, {"type": "input", "text": "turns", "source": "interactive"})
    assert (result == {"action": "handled"}) is can_block
