"""Agents without hooks: our commands as tools of an MCP server."""

from __future__ import annotations

import asyncio
import sys
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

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
    assert said["tools"] == "claim release status conflicts send inbox checkpoint handoff"
    assert "as mcp-1 until" in said["free"]
    assert said["claimed"].startswith("refused: ") and "ana" in said["claimed"]
    assert said["conflicts"] == "The only worktree merges cleanly"
    assert "at noon" in said["inbox"] and "at noon" not in said["again"]
    assert "new form" in said["status"] or "mcp-1" in said["status"]
    assert "mcp-1 was still working on src/a.py" in said["commit"]


@asynccontextmanager
async def tools(box, *options):
    """Yields a function that calls a tool, and returns whether that worked and its text."""
    from mcp import Client, StdioServerParameters, stdio_client

    program = str(PROGRAMS / "synapse-git")
    server = StdioServerParameters(command=program, args=["mcp", *options], env=box.env, cwd=box.cwd)
    async with Client(stdio_client(server)) as client:

        async def call(tool, **given):
            answer = await client.call_tool(tool, given)
            return not answer.is_error, answer.content[0].text

        yield call


def test_an_agent_waits_saves_a_checkpoint_and_hands_over(box, repo):
    box.done("synapse-git", "claim", "src", "-t", "first", agent="ana")
    mistakes = [
        ("claim", {"paths": ["docs"], "wait": -1}, "number of seconds"),
        ("claim", {"paths": ["docs"], "task": "a\0b"}, "cannot be used"),
        ("checkpoint", {"task": "--all", "data": 1}, "nobody holds task --all"),
        ("handoff", {"task": "basket", "to": " "}, "name"),
        ("handoff", {"task": "basket", "to": "bob"}, "already"),
    ]

    async def work():
        async with tools(box, "--agent", "bob") as call:
            waiting = asyncio.create_task(call("claim", paths=["src"], task="basket", wait=3600))
            while not waiting.done() and "bob was refused" not in box.done("synapse-git", "inbox", agent="ana"):
                await asyncio.sleep(0.1)
            box.done("synapse-git", "release", "first", agent="ana")
            worked, text = await waiting
            assert worked and "up to 50" in text
            for tool, given, error in mistakes:
                worked, text = await call(tool, **given)
                assert not worked and error in text
            await call("checkpoint", data={"next": "tests"})
            assert "tests" in (await call("checkpoint"))[1]
            await call("handoff", to="carl")

    asyncio.run(work())
    assert box.synapse("checkpoint", "--show", agent="carl").json() == {"next": "tests"}


_OTHER_PROGRAM = """
import asyncio, os, subprocess, sys
from mcp import Client, StdioServerParameters, stdio_client

async def work():
    server = StdioServerParameters(command="synapse-git", args=["mcp", *sys.argv[1:]], env=dict(os.environ))
    async with Client(stdio_client(server)) as client:
        assert not (await client.call_tool("claim", {"paths": ["src/b.py"]})).is_error
        subprocess.run("echo done >>src/b.py; git commit -qam all; git commit -qm own src/b.py", shell=True)

asyncio.run(work())
"""


@pytest.mark.parametrize("options", [[], ["--agent", "bob"]])
def test_a_commit_passes_only_the_claims_of_its_own_programs_server(box, repo, options):
    async def work():
        async with tools(box) as call:
            await call("claim", paths=["src/a.py"])
            box.write("src/a.py", "half done\n")
            return box.run(sys.executable, "-c", _OTHER_PROGRAM, *options)

    assert "SCOPE_CONFLICT" in asyncio.run(work()).text
    assert box.done("git", "show", "--format=%s", "--name-only").split() == ["own", "src/b.py"]
    assert "half done" in box.done("synapse-git", "diff", "you")
