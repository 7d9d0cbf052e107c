"""Describe how to install hooks in Cursor. `AgentProgram` documents the fields."""

from synapse_git.agents.agent_program import (
    BYTE_ORDER_MARK,
    COMMENTS,
    TIMEOUT_S,
    TRAILING_COMMAS,
    AgentProgram,
    Entry,
    matcher,
)

_TOOLS = "Write|Edit|MultiEdit|StrReplace|Delete|EditNotebook|NotebookEdit|search_replace|Shell|MCP:.*"


def _entry(_event: str, command: str, tools: str) -> Entry:
    return {"command": f"sh -c '{command}'", "timeout": TIMEOUT_S, **matcher(tools)}


PROGRAM = AgentProgram(
    name="cursor",
    title="Cursor",
    home=".cursor",
    file="hooks.json",
    project=".cursor/hooks.json",
    events={
        "preToolUse": _TOOLS,
        "postToolUse": _TOOLS,
        "postToolUseFailure": "Shell",
        "sessionStart": "",
        "beforeSubmitPrompt": "",
        "stop": "",
        "sessionEnd": "",
    },
    entry=_entry,
    root={"version": 1},
    # We do not know which deviations from JSON Cursor accepts. Listing them all avoids a false warning.
    tolerates=(BYTE_ORDER_MARK, COMMENTS, TRAILING_COMMAS),
    marker_variables=("CURSOR_AGENT",),
    resume="cursor-agent --resume {session} {prompt}",
    rank=4,
)
