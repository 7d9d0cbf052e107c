"""The agent programs that can be simulated: their events, and the payloads that they were seen to send."""

import json
import re
import shutil
from pathlib import Path
from typing import Any, NamedTuple

from synapse_git.agents import agent_names
from tests.support.box import Box

PAYLOADS = Path(__file__).with_name("payloads")
NODE = shutil.which("node")
OPENCODE = ("opencode", "opencode2")


class Events(NamedTuple):
    before: str
    after: str
    start: str
    end: str


EVENTS = {
    "claude": Events("PreToolUse", "PostToolUse", "SessionStart", "SessionEnd"),
    "codex": Events("PreToolUse", "PostToolUse", "SessionStart", "SessionEnd"),
    "gemini": Events("BeforeTool", "AfterTool", "SessionStart", "SessionEnd"),
    "cursor": Events("preToolUse", "postToolUse", "sessionStart", "sessionEnd"),
    "copilot": Events("preToolUse", "postToolUse", "sessionStart", "sessionEnd"),
    **dict.fromkeys(OPENCODE, Events("before", "after", "start", "end")),
}
AGENT_PROGRAMS = [program for program in EVENTS if NODE or program not in OPENCODE]
"""The programs that can be simulated on this machine. OpenCode needs Node.js."""
EDIT_TOOLS = {
    "claude": ("edit", "write", "notebook"),
    "codex": ("edit", "patch"),
    "gemini": ("edit", "write"),
    "cursor": ("edit", "delete"),
    "copilot": ("edit", "create"),
    **dict.fromkeys(OPENCODE, ("edit", "patch")),
}
"""The kinds of recorded payloads that announce an edit."""


def recorded(program: str, kind: str, **values: str) -> dict[str, Any]:
    """Load the recorded payload ``kind``, and fill in its placeholders: ``path`` for ``$PATH``, and so on."""
    values["shell_tool"] = "shell" if program == "opencode2" else "bash"
    text = (PAYLOADS / installed_as(program) / f"{kind}.json").read_text()
    return json.loads(re.sub(r"\$([A-Z_]+)", lambda name: json.dumps(values[name[1].lower()])[1:-1], text))


def tool_of(payload: dict[str, Any]) -> str:
    return payload.get("tool_name") or payload.get("toolName") or ""


def installed_as(program: str) -> str:
    """Return the program's name for `agents install`. One plugin serves both versions of OpenCode."""
    return program.removesuffix("2")


def named(box: Box, program: str, session: str) -> str:
    """Return the agent name that synapse-git gives to the session."""
    return agent_names.of_agent(installed_as(program), session, box.env)
