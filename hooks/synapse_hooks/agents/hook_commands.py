"""The commands by which coding agents start our hook, and the entries that hold them."""

from __future__ import annotations

from synapse_git.agents.agent_program import AgentProgram, Entry
from synapse_git.agents.own_hooks import LAUNCHER
from synapse_git.client.hook_protocol import WAIT

_FILE = f'"${{XDG_DATA_HOME:-$HOME/.local/share}}/synapse-git/{LAUNCHER}"'
# The hook that waits for a comment ends with its session or the next turn, which may be after a holiday.
_WAIT_TIMEOUT_S = 21 * 86_400


def entries(program: AgentProgram) -> dict[str, list[Entry]]:
    """The entries that we want under each event."""
    wanted: dict[str, list[Entry]] = {}
    for event, tools in (*program.events.items(), *program.second_entries.items()):
        wanted.setdefault(event, []).append(program.entry(event, command(program.name, event), tools))
    for event in program.waits_after:
        wait = command(program.name, WAIT)
        hook = {"type": "command", "command": wait, "timeout": _WAIT_TIMEOUT_S, "asyncRewake": True}
        wanted[event].append({"hooks": [hook]})
    return wanted


def command(name: str, event: str) -> str:
    """What an agent hands to its shell."""
    return f"[ ! -x {_FILE} ] || exec {_FILE} {name} {event}"
