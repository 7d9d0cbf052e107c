"""Tests the parsing of the recorded or documented payloads that coding agents send to our hooks."""

import json
from pathlib import Path
from typing import Any

import pytest

from synapse_hub.guard.agent_hooks import unchecked
from synapse_hub.guard.dialects import dialect_of
from synapse_hub.guard.dialects.origins import Trigger

RECORDED = [*map(json.loads, Path(__file__).with_name("recorded.jsonl").read_text().splitlines())]


@pytest.mark.parametrize("one", RECORDED, ids=lambda one: f"{one['hook']} {one['says'].get('tool_name', '')}")
def test_each_payload_is_parsed_into_the_expected_event(one: dict[str, Any]) -> None:
    """The event has the right session, edited files and shell command."""
    harness, event = one["hook"].split()
    found = dialect_of(harness, one["says"]).read(one["says"], event)._asdict()
    declined = found["harness"] == "claude" and found["moment"] in ("before", "end")
    assert (found.pop("ran_s") == 0) == declined
    assert found.pop("trigger") == Trigger()  # none of these is a prompt
    assert found.pop("directory") == one["says"]["cwd"]
    assert {name: list(value) if name == "edits" else value for name, value in found.items() if value} == one["means"]


@pytest.mark.parametrize(("harness", "event"), [("cursor", "preToolUse"), ("claude", "PreToolUse")])
def test_cursor_gets_an_explicit_allow_even_for_an_unchecked_call(harness: str, event: str, tmp_path: Path) -> None:
    """Cursor blocks a tool if the answer is `{}`. It calls both its own hooks and those of Claude Code."""
    payload = {"cursor_version": "3.0", "conversation_id": "c1", "workspace_roots": [str(tmp_path)]}
    payload |= {"tool_name": "Shell", "tool_input": {"command": "ls"}}
    found = dialect_of(harness, payload).read(payload, event)
    assert (found.harness, found.session, found.command, found.directory) == ("cursor", "c1", "ls", str(tmp_path))
    answer = unchecked.answer((harness, event), json.dumps(payload).encode(), str(tmp_path), "no hub")
    assert json.loads(answer) == {"permission": "allow"}


@pytest.mark.parametrize(
    ("harness", "call", "is_unreadable"),
    [
        ("claude", {"tool_name": "Edit", "tool_input": {"target_file": "a"}}, True),
        ("claude", {"tool_name": "Bash", "tool_input": {"cmd": "rm a"}}, True),
        ("claude", {"tool_name": "Write", "arguments": {"file_path": "a"}}, True),
        ("claude", {"tool_name": "Edit", "tool_input": {"old_string": "a"}}, False),
        ("claude", {"tool_name": "ExitWorktree", "tool_input": {"action": "keep"}}, False),
        ("codex", {"tool_name": "apply_patch", "tool_input": {"command": "no patch"}}, False),
        ("codex", {"tool_name": "spawn_agent", "tool_input": {"message": "work"}}, False),
    ],
)
def test_foreign_argument_formats_are_unreadable_but_a_models_mistakes_are_not(harness, call, is_unreadable) -> None:
    assert bool(dialect_of(harness, call).read(call, "PreToolUse").unreadable) == is_unreadable
