"""The tools of the MCP server. Each runs a command, and its docstring is the description that a model reads."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections.abc import Collection
from typing import Any

import anyio
from mcp.server import MCPServer
from mcp.server.mcpserver.exceptions import ToolError

from synapse_git import __version__
from synapse_git.base import homebrew
from synapse_git.base.errors import EXIT_REFUSED

_INSTRUCTIONS = (
    "Others work in the same Git checkout. Claim files before you edit them, and release them when you are done. What "
    "somebody else has claimed is not yours to edit: do something else, or ask them."
)
# Many clients give up on a call after a minute.
_MAX_WAIT_S = 50


def serve(directory: str, agent: str) -> None:
    """Answer on standard input and output until the client leaves. ``agent``: its chosen name, or ''."""
    server = MCPServer("synapse-git", version=__version__, instructions=_INSTRUCTIONS, log_level="WARNING")
    tools = _Tools(directory, agent)
    for name in ("claim", "release", "status", "conflicts", "send", "inbox", "checkpoint", "handoff"):
        server.add_tool(getattr(tools, name))
    server.run()


class _Tools:
    def __init__(self, directory: str, agent: str) -> None:
        self._directory = directory
        self._agent = agent

    async def claim(self, paths: list[str], note: str = "", checkout: str = "", task: str = "", wait: float = 0) -> str:
        """Claim files or directories before you edit them. note: what for. checkout: its directory, if not yours.

        task: a name for the work; the paths are added to those that it has.
        wait: how many seconds to wait if somebody holds them, up to 50. To wait longer, call again.
        """
        if not wait >= 0:
            raise ToolError(f"wait is a number of seconds, from 0 to {_MAX_WAIT_S}")
        options = _options(note=note, task=task)
        if task:
            options.append("--add")
        if wait:
            options.append(f"--wait={min(wait, _MAX_WAIT_S):f}")
        said = await self._run("claim", *options, "--", *paths, checkout=checkout)
        # In the agent's shell, the printed command would run under the person's name.
        return re.sub(r"(?m)^when done: .*", "when done: call the tool `release`", said)

    async def release(self, paths: list[str] | None = None, checkout: str = "") -> str:
        """Release what you claimed: these paths or tasks, or everything. A released task loses its checkpoint."""
        return await self._run("release", *(["--", *paths] if paths else ["--all"]), checkout=checkout)

    async def status(self, checkout: str = "") -> str:
        """Who works on what."""
        return await self._run("status", checkout=checkout)

    async def conflicts(self, checkout: str = "") -> str:
        """Which worktrees and branches would conflict if they were merged now, in which lines, and what to do."""
        return await self._run("conflicts", checkout=checkout, answers=(0, EXIT_REFUSED))

    async def send(self, message: str, to: str = "") -> str:
        """Send a message to another agent or person, or to everyone."""
        return await self._run("send", *_options(to=to), "--", message)

    async def inbox(self) -> str:
        """Read your messages."""
        said = await self._run("inbox", "--json")
        await self._run("ack")  # that they were read
        return said

    async def checkpoint(self, task: str = "", data: Any = None, checkout: str = "") -> str:
        """Save data, any JSON value, for whoever holds your task next. Without data, read what is saved."""
        action = "--show" if data is None else f"--data={json.dumps(data, ensure_ascii=False)}"
        return await self._run("checkpoint", *_options(task=task), action, checkout=checkout)

    async def handoff(self, to: str, task: str = "", checkout: str = "") -> str:
        """Give your task to another agent, with its paths and checkpoint. Nobody can claim them in between."""
        return await self._run("handoff", *_options(task=task), "--", to, checkout=checkout)

    async def _run(self, *words: str, checkout: str = "", answers: Collection[int] = (0,)) -> str:
        """Run a command, and return its output. A cancelled call kills it, so that no claim is granted later.

        Raises: ToolError, if the exit status is none of ``answers``.
        """
        python = homebrew.stable_path(sys.executable)  # this server may outlive an upgrade
        line = [python, "-I", "-m", "synapse_git", "-C", checkout or self._directory, *_options(agent=self._agent)]
        try:
            ended = await anyio.run_process([*line, *words], stdin=subprocess.DEVNULL, check=False)
        except (OSError, ValueError) as error:
            raise ToolError(f"these arguments cannot be used: {error}") from None
        said = (ended.stdout + ended.stderr).decode(errors="replace").strip()
        if ended.returncode not in answers:
            raise ToolError(said)
        return said


def _options(**values: str) -> list[str]:
    return [f"--{name}={value}" for name, value in values.items() if value]
