"""Tell an agent program that a person uses in a terminal from one that a script or an editor drives."""

from __future__ import annotations

from synapse_git.base import processes
from synapse_hub.guard.dialects.agent_event import Dialect

_SERVING = frozenset({"serve", "web", "acp", "app-server", "mcp-server", "--acp", "--server", "--headless"})


def shows_chat(pid: int, dialect: Dialect) -> bool:
    """Does the agent's process show its own screen in a terminal?"""
    if not pid or not processes.has_terminal(pid):
        return False
    for argument in processes.command_line(pid):
        name = argument.partition("=")[0]
        if name in _SERVING or name in dialect.headless_arguments:
            return False
    return True
