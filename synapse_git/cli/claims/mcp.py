"""``mcp``: claims and messages as tools, for agents that have no hooks."""

from __future__ import annotations

import gc
import os
import sys

from synapse_git.agents import agent_names, mcp_servers
from synapse_git.agents.agent_names import AgentSession
from synapse_git.base import texts
from synapse_git.base.errors import UsageError
from synapse_git.cli.common.command import command
from synapse_git.cli.common.context import Context


@command()
def mcp(context: Context) -> None:
    """Serve claims and messages as MCP tools, for agents that have no hooks.

    An agent starts it, as its configuration says. It needs another package, and says how to install that.

    \b
      synapse-git mcp              # the agent gets a name such as mcp-1
      synapse-git mcp --agent ana  # it is called ana
    """
    try:
        from synapse_git.cli.claims import mcp_tools
    except ImportError:
        install = f"pip --python {texts.shell(sys.executable)} install 'synapse-git[mcp]'"
        raise UsageError(f"this needs a package: {install}") from None
    _introduce(context)
    gc.enable()  # unlike other commands, this one goes on
    mcp_tools.serve(context.directory, context.agent_option)


def _introduce(context: Context) -> None:
    """Register the server. An agent without a name is called ``mcp-1`` or the like, while this process lives."""
    name = context.agent
    if name == agent_names.person(context.hub):
        pid, start = agent_names.process_of(os.getpid())
        name = agent_names.name_of("mcp", f"{pid} {start}", context.env)
        agent_names.keep_session(AgentSession(name, f"{pid} {start}", pid, start), context.env)
    mcp_servers.register(context.hub, name)
