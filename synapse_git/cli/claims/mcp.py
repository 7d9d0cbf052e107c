"""``mcp``: claims and messages as tools, for agents that have no hooks."""

from __future__ import annotations

import gc
import os
import subprocess
import sys
from collections.abc import Collection

from synapse_git import __version__
from synapse_git.agents import agent_names
from synapse_git.agents.agent_names import AgentSession
from synapse_git.base import homebrew, texts
from synapse_git.base.errors import EXIT_REFUSED, UsageError
from synapse_git.cli.common.command import command
from synapse_git.cli.common.context import Context

_INSTRUCTIONS = (
    "Others work in the same Git checkout. Claim files before you edit them, and release them when you are done. What "
    "somebody else has claimed is not yours to edit: do something else, or ask them."
)


@command()
def mcp(context: Context) -> None:
    """Serve claims and messages as MCP tools, for agents that have no hooks.

    An agent starts it, as its configuration says. It needs another package, and says how to install that.

    \b
      synapse-git mcp              # the agent gets a name such as mcp-1
      synapse-git mcp --agent ana  # it is called ana
    """
    try:
        from mcp.server import MCPServer
        from mcp.server.mcpserver.exceptions import ToolError
    except ImportError:
        install = f"pip --python {texts.shell(sys.executable)} install 'synapse-git[mcp]'"
        raise UsageError(f"this needs a package: {install}") from None
    server = MCPServer("synapse-git", version=__version__, instructions=_INSTRUCTIONS, log_level="WARNING")
    named = ["--agent", context.agent_option] if context.agent_option else []
    _introduce(context)
    gc.enable()  # unlike other commands, this one goes on

    def run(*words: str, checkout: str = "", answers: Collection[int] = (0,)) -> str:
        """What the command line says. Raises: ToolError, where its exit status is none of ``answers``."""
        python = homebrew.stable_path(sys.executable)  # this server may outlive an upgrade
        line = [python, "-I", "-m", "synapse_git", "-C", checkout or context.directory, *named, *words]
        ended = subprocess.run(line, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")
        said = (ended.stdout + ended.stderr).strip()
        if ended.returncode not in answers:
            raise ToolError(said)
        return said

    def claim(paths: list[str], note: str = "", checkout: str = "") -> str:
        """Claim files or directories before you edit them. note: what for. checkout: its directory, if not yours."""
        return run("claim", *(["--note", note] if note else []), "--", *paths, checkout=checkout)

    def release(paths: list[str] | None = None, checkout: str = "") -> str:
        """Release what you claimed: these paths, or everything."""
        return run("release", *(["--", *paths] if paths else ["--all"]), checkout=checkout)

    def status(checkout: str = "") -> str:
        """Who works on what."""
        return run("status", checkout=checkout)

    def conflicts(checkout: str = "") -> str:
        """Which worktrees and branches would conflict if they were merged now, in which lines, and what to do."""
        return run("conflicts", checkout=checkout, answers=(0, EXIT_REFUSED))

    def send(message: str, to: str = "") -> str:
        """Send a message to another agent or person, or to everyone."""
        return run("send", *(["--to", to] if to else []), "--", message)

    def inbox() -> str:
        """Read your messages."""
        said = run("inbox", "--json")
        run("ack")  # that they were read
        return said

    for tool in (claim, release, status, conflicts, send, inbox):
        server.add_tool(tool)
    server.run()


def _introduce(context: Context) -> None:
    """Have an agent that nobody knows be called ``mcp-1`` or the like, for as long as this process lives."""
    if context.agent == agent_names.person(context.hub):
        pid, start = agent_names.process_of(os.getpid())
        name = agent_names.name_of("mcp", f"{pid} {start}", context.env)
        agent_names.keep_session(AgentSession(name, f"{pid} {start}", pid, start), context.env)
