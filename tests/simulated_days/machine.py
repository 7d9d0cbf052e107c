"""A person's machine: a home directory with its own hub, and a clone."""

import contextlib
import json
import os
import signal
import subprocess
from pathlib import Path
from typing import Any, NamedTuple

TIMEOUT_S = 120
_CONFIG = """[user]
name = {name}
email = {name}@example.invalid
[init]
defaultBranch = main
[maintenance]
auto = false
[gc]
auto = 0
[protocol "file"]
allow = always
[lfs]
storage = {top}/lfs
[synapse "land"]
by = pr
test = true
"""


class Result(NamedTuple):
    code: int
    out: str = ""
    err: str = ""

    @property
    def text(self) -> str:
        return self.out + self.err

    def json(self) -> Any:
        return json.loads(self.out)


class Machine:
    """A simulated machine, which also stands for its user: ``name`` is the name of both.

    ``clone`` is the first checkout, and worktrees are made beside it.
    """

    def __init__(self, top: Path, name: str, programs: Path, config: str) -> None:
        self.name = name
        self.home = top / name / "home"
        self.clone = top / name / "app"
        self.home.mkdir(parents=True)
        runtime = top / name / "run"
        runtime.mkdir(mode=0o700)
        (self.home / ".gitconfig").write_text(_CONFIG.format(name=name, top=top) + config)
        self.env = {
            "HOME": str(self.home),
            "PATH": str(programs),
            "XDG_RUNTIME_DIR": str(runtime),
            "LC_ALL": "C.UTF-8",
            "TERM": "dumb",
            "GIT_CONFIG_NOSYSTEM": "1",
            "GIT_EDITOR": "true",
        }

    def run(self, command: str, cwd: Path | None = None) -> Result:
        """Run a shell command as the user. Ctrl-C or a timeout kills the command and its children."""
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        place = {"cwd": cwd or self.clone, "env": self.env, "start_new_session": True}
        with subprocess.Popen(["sh", "-c", command], text=True, errors="replace", **pipes, **place) as shell:
            try:
                out, err = shell.communicate(timeout=TIMEOUT_S)
            except BaseException:
                kill_group(shell.pid)
                raise
        return Result(shell.returncode, out, err)

    def output(self, command: str, cwd: Path | None = None) -> str:
        """Run a command that must succeed."""
        result = self.run(command, cwd)
        if result.code:
            raise RuntimeError(f"{command} ended with {result.code}:\n{result.text}")
        return result.out.strip()

    def hub_log(self) -> str:
        logs = (self.home / ".local/state/synapse-git").glob("*.log")
        return "".join(log.read_text(errors="replace") for log in logs)

    def stop_hub(self) -> None:
        self.run("synapse-git hub stop", self.home)


def kill_group(leader: int) -> None:
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(leader, signal.SIGKILL)
