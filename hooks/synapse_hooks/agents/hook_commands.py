"""Build the shell commands by which coding agents start our hook, and the JSON entries that hold those commands."""

from synapse_git.agents.agent_program import AgentProgram, Entry
from synapse_git.agents.own_hooks import LAUNCHER
from synapse_git.client.hook_protocol import WAIT

_FILE = f'"${{XDG_DATA_HOME:-$HOME/.local/share}}/synapse-git/{LAUNCHER}"'
# One hook waits in the background for a comment from the user, until the session ends or the next prompt arrives. That
# may be after a holiday, so its timeout is three weeks.
_WAIT_TIMEOUT_S = 21 * 86_400


def entries(program: AgentProgram) -> dict[str, list[Entry]]:
    """Return the hook entries to install for ``program``, by event."""
    wanted: dict[str, list[Entry]] = {}
    # Both map an event to a pattern for its tools. An event in `second_entries` gets an extra entry for further tools.
    for event, tools in (*program.events.items(), *program.second_entries.items()):
        wanted.setdefault(event, []).append(program.entry(event, command(program.name, event), tools))
    for event in program.waits_after:
        wait = command(program.name, WAIT)
        hook = {"type": "command", "command": wait, "timeout": _WAIT_TIMEOUT_S, "asyncRewake": True}
        wanted[event].append({"hooks": [hook]})
    return wanted


def command(name: str, event: str) -> str:
    """Return the shell command that the agent ``name`` runs at ``event``. It does nothing if our script is missing."""
    return f"[ ! -x {_FILE} ] || exec {_FILE} {name} {event}"
