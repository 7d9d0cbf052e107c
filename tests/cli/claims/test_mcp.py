"""Tests for the MCP server, which offers our commands as tools to agents that have no hooks."""

import asyncio
import json
import subprocess
import sys
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path

import psutil
import pytest
lazy from mcp import Client, StdioServerParameters, stdio_client

from synapse_git.cli.claims.mcp_advice import reword
from synapse_git.cli.claims.mcp_transport import MAX_LINE_BYTES
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks, OwnProcess
from tests.support.box import PROGRAMS, Box
from tests.support.waiting import until


def test_an_agent_without_hooks_claims_and_sends_messages_through_tools(box: Box, repo: Path) -> None:
    """The agent gets its own name, and cannot claim Ana's file. The user may commit a file that it has claimed."""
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
            said["check"] = await call("check", paths=["src/b.py"])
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
    assert said["tools"] == "claim release check status conflicts send inbox checkpoint handoff"
    assert "as mcp-1 until" in said["free"]
    assert said["claimed"].startswith("refused: ") and "ana" in said["claimed"]
    assert "held by ana" in said["check"]
    assert said["conflicts"] == "The only worktree merges cleanly"
    assert "at noon" in said["inbox"] and "at noon" not in said["again"]
    assert "new form" in said["status"] or "mcp-1" in said["status"]
    assert "mcp-1 was still working on src/a.py" in said["commit"]


@asynccontextmanager
async def tools(box, *options):
    """Yields a function that calls a tool, and returns whether that worked and its text."""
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
        ("claim", {"paths": []}, "`paths`"),
        ("claim", {"paths": ["src/*.py"]}, "List the files in `paths`"),
        ("claim", {"paths": [str(repo.parent)]}, "the argument `checkout`"),
        ("claim", {"paths": ["docs"], "wait": -1}, "number of seconds"),
        ("claim", {"paths": ["docs"], "task": "a\0b"}, "cannot be used"),
        ("checkpoint", {"task": "--all", "data": 1}, "nobody holds task --all"),
        ("handoff", {"task": "basket", "to": " "}, "name"),
        ("handoff", {"task": "basket", "to": "bob"}, "already"),
    ]

    async def work():
        async with tools(box, "--agent", "bob") as call:
            waiting = asyncio.create_task(call("claim", paths=["src"], task="basket", wait=3600))
            while not waiting.done() and "bob began to wait" not in box.done("synapse-git", "inbox", agent="ana"):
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
def test_a_program_may_commit_only_its_own_mcp_servers_claims(box, repo, options):
    async def work():
        async with tools(box) as call:
            await call("claim", paths=["src/a.py"])
            box.write("src/a.py", "half done\n")
            return box.run(sys.executable, "-c", _OTHER_PROGRAM, *options)

    assert "SCOPE_CONFLICT" in asyncio.run(work()).text
    assert box.done("git", "show", "--format=%s", "--name-only").split() == ["own", "src/b.py"]
    assert "half done" in box.done("synapse-git", "diff", "you")


class RawClient:
    """Speaks the protocol itself, so that a test can end the server in any way."""

    def __init__(self, process):
        self.process = process

    def send(self, method, **frame):
        print(json.dumps({"jsonrpc": "2.0", "method": method, **frame}), file=self.process.stdin, flush=True)

    def ask(self, method, **params):
        self.send(method, id=1, params=params)
        return json.loads(self.process.stdout.readline())["result"]

    def call(self, tool, **arguments):
        return self.ask("tools/call", name=tool, arguments=arguments)["content"][0]["text"]


@contextmanager
def connected(box):
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([PROGRAMS / "synapse-git", "mcp"], env=box.env, cwd=box.cwd, **pipes) as process:
        client, about = RawClient(process), {"name": "editor", "version": "1"}
        client.ask("initialize", protocolVersion="2025-06-18", capabilities={}, clientInfo=about)
        client.send("notifications/initialized")
        yield client


def test_a_line_over_the_limit_is_refused_and_the_server_goes_on(box, repo):
    """The error has the request's id, whether that comes first or last. An id inside of `params` is not taken."""
    params = {"id": 3, "text": "x" * MAX_LINE_BYTES, "more": {"a": 1, "id": 4}}
    requests = [
        (7, {"jsonrpc": "2.0", "id": 7, "method": "ping", "params": params}),
        ("last", {"method": "ping", "params": params, "jsonrpc": "2.0", "id": "last"}),
        (None, {"jsonrpc": "2.0", "method": "ping", "params": params}),
    ]
    with connected(box) as client:
        for request_id, request in requests:
            print(json.dumps(request), file=client.process.stdin, flush=True)
            answer = json.loads(client.process.stdout.readline())
            assert (answer["id"], answer["error"]["code"]) == (request_id, -32600)
            assert "4 MiB" in answer["error"]["message"]
        at_the_limit = json.dumps({"jsonrpc": "2.0", "id": 8, "method": "ping"}).ljust(MAX_LINE_BYTES)
        print(at_the_limit, file=client.process.stdin, flush=True)
        assert json.loads(client.process.stdout.readline()) == {"jsonrpc": "2.0", "id": 8, "result": {}}
        assert "as mcp-1" in client.call("claim", paths=["src"])


def test_a_huge_line_is_not_kept_in_memory(box, repo):
    with connected(box) as client:
        server = psutil.Process(client.process.pid)
        before = server.memory_info().rss
        for _ in range(50):
            client.process.stdin.write("x" * MAX_LINE_BYTES)
        assert server.memory_info().rss - before < 20 * MAX_LINE_BYTES
        print(file=client.process.stdin, flush=True)
        assert "too long" in json.loads(client.process.stdout.readline())["error"]["message"]
        assert client.ask("ping") == {}


def is_free(box, path):
    return box.synapse("check", path, agent="carl").code == 0


def test_a_restarted_server_keeps_its_tasks_but_stops_waiting(box, repo):
    box.done("synapse-git", "claim", "other", agent="ana")
    with connected(box) as first:
        first.call("claim", paths=["docs"], task="typo")
        first.call("claim", paths=["src"], task="basket", added_by_the_client=True)
        first.call("checkpoint", task="basket", data="run synapse-git status")
        refusal = first.call("claim", paths=["other"])
        assert "wait" in refusal and "--" not in refusal
        first.send("tools/call", id=2, params={"name": "claim", "arguments": {"paths": ["other"], "wait": 50}})
        until(lambda: "waits for" in box.done("synapse-git", "status"))
        first.process.kill()
    with connected(box) as second:
        box.done("synapse-git", "release", agent="ana")
        assert "released docs" in second.call("release", task="typo")
        assert second.call("checkpoint", task="basket") == '"run synapse-git status"'
        assert is_free(box, "other")
        with connected(box) as other_chat:
            assert "as mcp-2" in other_chat.call("claim", paths=["docs"])
    with connected(box) as third_chat:
        assert "has claimed nothing" in third_chat.call("release")


def test_a_server_uses_the_name_of_the_calling_session(box, repo):
    box.done("synapse-git", "agents", "install", "codex")
    with connected(box) as client:
        for tool in client.ask("tools/list")["tools"]:  # Codex asks the user otherwise
            assert not tool["annotations"]["destructiveHint"] and not tool["annotations"]["openWorldHint"]
            for argument in tool["inputSchema"]["properties"].values():
                assert all("type" in choice for choice in argument.get("anyOf", [argument]))
        first, second = (SimulatedAgent.started(box, program="codex", route=InstalledHooks) for _ in range(2))
        first.event("UserPromptSubmit", prompt="one")
        second.event("UserPromptSubmit", prompt="two")
        with first.calling("mcp__synapse_git__claim", paths=["src"]):
            assert f"as {first.name} " in client.call("claim", paths=["src"])
        assert first.begin_edit(repo / "src/a.py").ok
        assert not second.begin_edit(repo / "src/b.py").ok
        assert f"as {second.name} " in client.call("claim", paths=["docs"])
        box.done("synapse-git", "claim", "lib/by_shell", "-t", "shell", agent=second.name)
        client.call("claim", paths=["lib/by_tool"], task="tool")
        client.call("release", paths=["lib"], task="tool")
        assert is_free(box, "lib/by_tool")
        client.call("release")
        assert is_free(box, "docs")
        assert not is_free(box, "lib/by_shell")


def test_a_commit_keeps_named_tasks_and_cannot_include_another_agents_edit(box, repo):
    box.done("synapse-git", "agents", "install", "claude")
    neighbour = SimulatedAgent.started(box, route=OwnProcess)
    neighbour.event("UserPromptSubmit", prompt="write the guide")
    neighbour.append("docs/guide.md")
    with connected(box) as client:
        client.call("claim", paths=["src/a.py"], task="basket")
        client.call("claim", paths=["src/b.py"])
        box.done("sh", "-c", "echo step | tee -a src/a.py src/b.py")
        assert "SCOPE_CONFLICT" in box.git("commit", "-qam", "all").err
        box.done("git", "commit", "-qm", "own", "src")
        until(lambda: is_free(box, "src/b.py"))
        assert not is_free(box, "src/a.py")
        client.call("release")
        box.done("git", "commit", "-qam", "by the person, in the editor")


def test_reword_leaves_quoted_text_and_file_names_unchanged():
    text = 'docs/your command.md has the note "run ls -t first"'
    assert reword(f"{text}. Repeat your command") == f"{text}. Repeat this call"


def test_reword_turns_a_command_into_a_tool_call():
    """A command in a quoted note, or one that no tool offers, stays as it is."""
    advice = """Done: synapse-git release -t 'it'"'"'s. x' --agent ana. Go on"""
    assert reword(advice) == """Done: call the tool `release` with {"task": "it's. x"}. Go on"""
    for text in ('  a is held by ana: "synapse-git release -t x"', "synapse-git release -t x --force --reason ended"):
        assert reword(text) == text


def test_a_claim_until_a_merge_outlives_the_server(box, repo):
    async def work():
        async with tools(box) as call:
            assert (await call("claim", paths=["src"], until_merged=True))[0]

    asyncio.run(work())
    (claim,) = box.synapse("status", "--json").json()["claims"]
    assert claim["until_merged"]
