"""Agents without hooks: our commands as tools of an MCP server."""

from __future__ import annotations

import asyncio
from pathlib import Path

from tests.support.box import PROGRAMS, Box


def test_an_agent_without_hooks_claims_asks_and_talks_by_tools(box: Box, repo: Path) -> None:
    """It has a name of its own, is refused what others have, and its person may commit what it claimed."""
    from mcp import Client, StdioServerParameters, stdio_client

    box.done("synapse-git", "claim", "src/b.py", "-t", "rework", agent="ana")
    said = dict[str, str]()

    async def work() -> None:
        server = StdioServerParameters(command=str(PROGRAMS / "synapse-git"), args=["mcp"], env=box.env, cwd=repo)
        async with Client(stdio_client(server)) as client:

            async def call(tool: str, **given: object) -> str:
                answer = await client.call_tool(tool, given)
                text = "\n".join(getattr(part, "text", "") for part in answer.content)
                return f"refused: {text}" if answer.is_error else text

            said["tools"] = " ".join(tool.name for tool in (await client.list_tools()).tools)
            said["free"] = await call("claim", paths=["src/a.py"], note="new form")
            said["claimed"] = await call("claim", paths=[str(repo / "src/b.py")])
            said["conflicts"] = await call("conflicts")
            said["sent"] = await call("send", message="when are you done?", to="ana")
            box.done("synapse-git", "send", "--to", "mcp-1", "at noon", agent="ana")
            said["inbox"] = await call("inbox")
            said["again"] = await call("inbox")
            said["status"] = await call("status", checkout=str(repo))
            box.write("src/a.py", "a = 2\n", cwd=repo)
            said["commit"] = box.git("commit", "-qam", "by hand", cwd=repo).text
            said["released"] = await call("release")

    asyncio.run(work())
    assert said["tools"] == "claim release status conflicts send inbox"
    assert "as mcp-1 until" in said["free"]
    assert said["claimed"].startswith("refused: ") and "ana" in said["claimed"]
    assert said["conflicts"] == "The only worktree merges cleanly"
    assert "at noon" in said["inbox"] and "at noon" not in said["again"]
    assert "new form" in said["status"] or "mcp-1" in said["status"]
    assert "mcp-1 was still working on src/a.py" in said["commit"]
