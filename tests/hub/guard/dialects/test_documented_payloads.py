"""What coding agents send to our hooks, as it was recorded or is documented, and what we read in it."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from synapse_hub.guard.agent_hooks import unchecked
from synapse_hub.guard.dialects import dialect_of
from synapse_hub.guard.dialects.origins import Trigger

RECORDED = [*map(json.loads, Path(__file__).with_name("recorded.jsonl").read_text().splitlines())]


@pytest.mark.parametrize("one", RECORDED, ids=lambda one: f"{one['hook']} {one['says'].get('tool_name', '')}")
def test_what_an_agent_sends_is_understood(one: dict[str, Any]) -> None:
    """Whose session it is, which files its tool edits, and what its shell runs."""
    harness, event = one["hook"].split()
    found = dialect_of(harness, one["says"]).read(one["says"], event)._asdict()
    declined = found["harness"] == "claude" and found["moment"] in ("before", "end")
    assert (found.pop("ran_s") == 0) == declined
    assert found.pop("trigger") == Trigger()  # none of these is a prompt
    assert found.pop("directory") == one["says"]["cwd"]
    assert {name: list(value) if name == "edits" else value for name, value in found.items() if value} == one["means"]


@pytest.mark.parametrize(("harness", "event"), [("cursor", "preToolUse"), ("claude", "PreToolUse")])
def test_cursor_is_told_that_a_tool_may_run(harness: str, event: str, tmp_path: Path) -> None:
    """Through its own hooks and Claude Code's, and also when the call could not be checked: it blocks on `{}`."""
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
def test_another_senders_arguments_are_told_from_a_models_mistake(harness, call, is_unreadable) -> None:
    assert bool(dialect_of(harness, call).read(call, "PreToolUse").unreadable) == is_unreadable
