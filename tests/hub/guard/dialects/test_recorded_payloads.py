"""Tests the parsing of hook payloads that were recorded from real coding agents."""

import json
from pathlib import Path

import pytest

from synapse_hub.guard.dialects import DIALECTS, dialect_of

PAYLOADS = sorted((Path(__file__).parent / "payloads").glob("*.json"))
MOMENTS = {
    **dict.fromkeys(("PreToolUse", "BeforeTool", "preToolUse", "tool.execute.before"), "before"),
    **dict.fromkeys(("PostToolUse", "AfterTool", "postToolUse", "tool.execute.after"), "after"),
    **dict.fromkeys(("SessionStart", "sessionStart"), "start"),
    **dict.fromkeys(("SessionEnd", "sessionEnd"), "end"),
    **dict.fromkeys(("Stop", "session.idle"), "turn end"),
    **dict.fromkeys(("SubagentStop", "subagentStop"), "subagent end"),
}


@pytest.mark.parametrize("file", PAYLOADS, ids=lambda file: file.stem)
def test_each_recorded_payload_is_parsed(file: Path) -> None:
    """The event has the right moment, session and subagent, and the edited file or the command."""
    variant, _, rest = file.stem.partition("-")
    rest = rest.removeprefix("gpt-").removeprefix("code-")
    event, _, tool = rest.removesuffix("-subagent").partition("-")
    is_subagent = rest.endswith("-subagent")
    found = DIALECTS[variant.removesuffix("2")].read(json.loads(file.read_text()), event)
    expected = "subagent end" if event == "session.idle" and is_subagent else MOMENTS[event]
    assert found.moment == expected
    assert found.session
    assert not found.unreadable
    assert bool(found.subagent) == is_subagent
    assert found.directory == "/home/dev/project/repo"
    if tool.lower() in ("bash", "shell", "run_shell_command", "run_terminal_command"):
        assert found.command.endswith(("src/b.py", "src/c.py -t shell"))
    elif tool and tool != "task":
        (path,) = found.edits
        assert path.startswith("/home/dev/project/repo/")


@pytest.mark.parametrize("file", PAYLOADS, ids=lambda file: file.stem)
def test_the_sender_is_recognised_in_its_own_and_claude_codes_hooks(file: Path) -> None:
    sender = file.stem.partition("-")[0].removesuffix("2")
    payload = json.loads(file.read_text())
    assert dialect_of(sender, payload).name == sender
    if sender not in ("copilot", "opencode"):  # these payloads are only sent to their own hooks
        assert dialect_of("claude", payload).name == sender


def test_subagents_belong_to_the_session_that_started_them() -> None:
    """Copilot gives each subagent a separate session id."""
    folder = Path(__file__).parent / "payloads"
    for name in ("copilot-postToolUse-edit-subagent", "copilot-gpt-preToolUse-apply_patch-subagent"):
        payload = json.loads((folder / f"{name}.json").read_text())
        found = DIALECTS["copilot"].read(payload, "preToolUse")
        assert found.session == payload["parentAgentId"]
        assert found.subagent == payload["agentId"]


# VS Code's built-in agent runs the hooks of both Claude Code and the Copilot CLI. The Copilot CLI also runs the hooks
# of Claude Code.
BORROWED = [
    ({"session_id": "s", "tool_name": "Edit", "tool_input": {"path": "/r/a"}}, ("/r/a",), ""),
    ({"session_id": "s", "tool_name": "Edit", "tool_input": "*** Begin Patch\n*** Add File: /r/a\n"}, ("/r/a",), ""),
    ({"session_id": "s", "tool_name": "create_file", "tool_input": {"filePath": "/r/a"}}, ("/r/a",), ""),
    ({"sessionId": "s", "tool_name": "replace_string_in_file", "tool_input": {"filePath": "/r/a"}}, ("/r/a",), ""),
    ({"sessionId": "s", "tool_name": "run_in_terminal", "tool_input": {"command": "rm a"}}, (), "rm a"),
    (
        {
            "session_id": "s",
            "tool_name": "multi_replace_string_in_file",
            "tool_input": {"replacements": [{"filePath": "/r/a"}, {"filePath": "/r/b"}, {"filePath": "/r/a"}]},
        },
        ("/r/a", "/r/b"),
        "",
    ),
    (
        {"session_id": "s", "tool_name": "apply_patch", "tool_input": {"input": "*** Update File: /r/a\n"}},
        ("/r/a",),
        "",
    ),
    ({"session_id": "s", "tool_name": "read_file", "tool_input": {"filePath": "/r/a"}}, (), ""),
]


@pytest.mark.parametrize("harness", ["claude", "copilot"])
@pytest.mark.parametrize(("payload", "edits", "command"), BORROWED)
def test_copilot_is_recognised_in_either_programs_hooks(
    harness: str, payload: dict[str, object], edits: tuple[str, ...], command: str
) -> None:
    """A session is one agent, whichever program's hooks report it. The answer has the format of these hooks."""
    event = "hookEventName" if "sessionId" in payload else "hook_event_name"
    payload = payload | {event: "PreToolUse", "timestamp": "2026-12-17T13:10:10.474Z", "cwd": "/r"}
    dialect = dialect_of(harness, payload)
    found = dialect.read(payload, "preToolUse")
    assert (found.harness, found.session, found.moment) == ("copilot", "s", "before")
    assert (found.edits, found.command) == (edits, command)
    assert "hookSpecificOutput" in dialect.deny("no")
