"""Work out whether an agent program is used by a human in a terminal, or is driven by a script or an editor."""

from synapse_git.base import processes
from synapse_hub.guard.dialects.agent_event import Dialect

_SERVING = frozenset({"serve", "web", "acp", "app-server", "mcp-server", "--acp", "--server", "--headless"})
_USUALLY_HEADLESS = ("-p", "--prompt", "--print", "run")


def is_server(pid: int) -> bool:
    """Return true if the agent's process serves chats for another program. Such a process may outlive each chat."""
    return pid > 0 and not _SERVING.isdisjoint(processes.command_line(pid))


def serves_chat(pid: int, dialect: Dialect) -> bool:
    """Return true if the agent's process shows a chat, or runs the hooks for a chat in a terminal or an editor."""
    if pid and dialect.chat_server and dialect.chat_server in processes.command_line(pid):
        return True
    return shows_chat(pid, dialect)


def shows_chat(pid: int, dialect: Dialect) -> bool:
    """Return true if the agent's process shows its own interactive screen in a terminal."""
    if not pid or not processes.has_terminal(pid):
        return False
    for argument in processes.command_line(pid):
        name = argument.partition("=")[0]
        if name in _SERVING or name in (dialect.headless_arguments or _USUALLY_HEADLESS):
            return False
    return True
