"""The ways in which the simulated agent's hook events can reach the hub, from the cheapest to the most real."""

import json
import os
import re
import shutil
import subprocess
import sys
import time
from abc import ABC, abstractmethod
from pathlib import Path
from typing import Any

from synapse_git import __version__
from synapse_git.agents.programs import PROGRAMS
from synapse_git.client import hook_protocol
from synapse_git.client.hub_client import HubConnection
from tests.simulated_agent.programs import NODE, installed_as
from tests.support.box import Box, Result

_TIMEOUT_S = 30.0
_running: list[_Child] = []


class Route(ABC):
    """Delivers an agent's hook events, and runs its commands.

    Unless the route has a process of its own, the guard treats the test's process as the agent's.
    """

    has_own_process = False

    def __init__(self, box: Box, program: str, cwd: Path) -> None:
        self._box = box
        self._program = program
        self._cwd = cwd

    @abstractmethod
    def fire(self, event: str, raw: bytes, tool: str, env: dict[str, str]) -> list[Result]:
        """Run the hooks for ``event`` and ``tool``, and return the result of each."""

    def run(self, argv: list[str], env: dict[str, str], stdin: bytes = b"") -> Result:
        """Run a child of the agent's process."""
        return self._box.run(*argv, cwd=self._cwd, env=env, stdin=stdin)

    def close(self) -> None:  # noqa: B027
        """End the agent's process, if it has one."""

    def _configuration(self) -> Path:
        """Find the hook configuration: in the agent's directory, else in the box's, else the user's."""
        known = PROGRAMS[installed_as(self._program)]
        names = [name for name in (known.untracked, known.project) if name]
        files = [place / name for place in (self._cwd, self._box.cwd) for name in names]
        return next(filter(Path.exists, files), Path(known.users(self._box.env)))


class StraightToHub(Route):
    """Sends the hook script's request directly to the hub. It starts no process, so the hub must be running."""

    def fire(self, event: str, raw: bytes, tool: str, env: dict[str, str]) -> list[Result]:
        sender = (hook_protocol.AGENT_HOOK, str(os.getpid()), str(self._cwd))
        request = hook_protocol.request(*sender, [self._program, event], self._box.env | env, raw, __version__)
        with HubConnection(self._box.address(), time.monotonic() + _TIMEOUT_S) as line:
            body = line.ask("POST", "/v2/hooks", [("Content-Type", "application/octet-stream")], request).body
        return [Result(0, body[body.index(b"{") :].decode(), "")]


class InstalledHooks(Route):
    """Runs the commands in the program's configuration."""

    def fire(self, event: str, raw: bytes, tool: str, env: dict[str, str]) -> list[Result]:
        entries = json.loads(self._configuration().read_text())["hooks"].get(event, [])
        return [
            self.run(["bash", "-c", hook["bash"]] if "bash" in hook else ["sh", "-c", hook["command"]], env, raw)
            for entry in entries
            if not tool or re.fullmatch(entry.get("matcher", ".*"), tool)
            for hook in entry.get("hooks", [entry])
            if not hook.get("asyncRewake")
        ]


class OwnProcess(InstalledHooks):
    """Runs hooks and commands as children of a separate process, which can end before the test does.

    ``terminal`` is the path of that process's controlling terminal, or '' for none. By default it inherits the terminal
    of the tests.
    """

    has_own_process = True

    def __init__(self, box: Box, program: str, cwd: Path, terminal: str | None = None) -> None:
        super().__init__(box, program, cwd)
        command = [sys.executable, "-S", Path(__file__).with_name("agent_process.py")]
        self._child = _Child(command if terminal is None else [*command, terminal], cwd, box.env)

    def run(self, argv: list[str], env: dict[str, str], stdin: bytes = b"") -> Result:
        return Result(*self._child.ask(["run", argv, env, os.fsdecode(stdin)]))

    def start_job(self, argv: list[str], env: dict[str, str]) -> Result:
        """Start a command, and leave it running in the background."""
        return Result(*self._child.ask(["start_job", argv, env]))

    def stop_jobs(self) -> None:
        self._child.ask(["stop_jobs"])

    def close(self) -> None:
        self.stop_jobs()
        self._child.close()

    def below(self, box: Box, program: str, cwd: Path) -> Route:
        """Return a route for an agent that runs as a child process of this agent."""
        return _Below(box, program, cwd, self._child)


class Server(OwnProcess):
    """A process whose command line says that it serves chats for another program."""

    def __init__(self, box: Box, program: str, cwd: Path) -> None:
        InstalledHooks.__init__(self, box, program, cwd)
        script = Path(__file__).with_name("agent_process.py")
        self._child = _Child([sys.executable, "-S", "-X", "app-server", script], cwd, box.env)


class Teammate(OwnProcess):
    """A process whose command line names its lead's session, like a teammate that Claude Code starts in a pane."""

    def __init__(self, box: Box, program: str, cwd: Path, lead: str) -> None:
        InstalledHooks.__init__(self, box, program, cwd)
        script = Path(__file__).with_name("agent_process.py")
        serve = f"import runpy; runpy.run_path({str(script)!r})['main']()"
        self._child = _Child([sys.executable, "-S", "-c", serve, "--parent-session-id", lead], cwd, box.env)


class _Below(InstalledHooks):
    has_own_process = True

    def __init__(self, box: Box, program: str, cwd: Path, parent: _Child) -> None:
        super().__init__(box, program, cwd)
        self._parent = parent

    def run(self, argv: list[str], env: dict[str, str], stdin: bytes = b"") -> Result:
        return Result(*self._parent.ask(["ask_child", ["run", argv, env, os.fsdecode(stdin)]]))

    def close(self) -> None:
        self._parent.ask(["stop_jobs"])


class OpenCodePlugin(Route):
    """Calls the installed plugin in Node.js, as OpenCode does."""

    has_own_process = True

    def __init__(self, box: Box, program: str, cwd: Path) -> None:
        super().__init__(box, program, cwd)
        plugin = shutil.copy(self._configuration(), box.home / f"plugin-{id(self)}.mjs")
        version = "2" if program.endswith("2") else "1"
        self._child = _Child([NODE, Path(__file__).with_name("plugin.mjs"), plugin, cwd, version], cwd, box.env)

    def fire(self, event: str, raw: bytes, tool: str, env: dict[str, str]) -> list[Result]:
        return [Result(0, self._child.ask([event, json.loads(raw)]).strip(), "")]

    def close(self) -> None:
        self._child.close()


class _Child:
    """A helper process that answers each line of JSON with a line of JSON."""

    def __init__(self, argv: list[Any], cwd: Path, env: dict[str, str]) -> None:
        pipe = subprocess.PIPE
        self._process = subprocess.Popen(argv, cwd=cwd, env=env, stdin=pipe, stdout=pipe, text=True)
        _running.append(self)

    def ask(self, request: Any) -> Any:
        print(json.dumps(request), file=self._process.stdin, flush=True)
        return json.loads(self._process.stdout.readline())

    def close(self) -> None:
        _running.remove(self)
        self._process.kill()
        self._process.communicate(timeout=_TIMEOUT_S)


def close_all() -> None:
    """Kill all remaining agent processes, without running any hook."""
    while _running:
        _running[-1].close()
