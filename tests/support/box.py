"""`Box`: an isolated user account for one test, with its own home, Git identity, hub and environment."""

import contextlib
import io
import json
import os
import select
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple, Self
from unittest import mock

from synapse_git.cli import app
from synapse_git.client import hub_client
from synapse_git.repo import checkout_ids
from tests.support.preloaded_hub import DEADLINE_VARIABLE

PROGRAMS = Path(sys.executable).parent
"""The directory of this environment's executables, including `synapse-git`."""

BASE = {"src/a.py": "a = 1\n", "src/b.py": "b = 1\n", "docs/guide.md": "# Guide\n"}
"""The files of the base commit that `Box.init` makes."""

_GIT = """
[user]
	name = Tester
	email = tester@example.invalid
[init]
	defaultBranch = main
[maintenance]
	auto = false
"""

# Variables that a box inherits. With TZ, the test and the programs in its box use the same time zone.
_KEPT = ("LANG", "TMPDIR", "TZ")
_STOP_S = 10.0
# A `systemctl` and a `launchctl` that fail, as in a container. `team init` and `team join` would call the real ones.
_NO_SERVICES = Path(__file__).with_name("no_services")

Argument = str | bytes | Path


class Result(NamedTuple):
    """How a command ended: exit status, standard output, standard error (undecodable bytes as surrogates)."""

    code: int
    out: str
    err: str

    @property
    def text(self) -> str:
        return self.out + self.err

    def json(self) -> Any:
        return json.loads(self.out)


class Box:
    """An isolated user account. Use it as a context manager, which stops its hub and removes its runtime directory.

    Attributes:
        home: The account's home directory.
        state: The directory in which the hub keeps its journal.
        cwd: The default directory for commands.
        env: The environment of each command. A test may change it.
        within: Words to put before each command, such as a wrapper program. A test may change them.
    """

    deadline_factor = 1
    """Multiplies the product's deadlines in new boxes. `stretched_deadlines` sets it for each test."""

    def __init__(self, root: Path, *, hub_of: Box | None = None) -> None:
        """Create the account below ``root``.

        If ``hub_of`` is given, this box shares that box's hub, and does not stop it on exit.
        """
        self.home = root / "home"
        self.cwd = root / "work"
        self.within: tuple[str, ...] = ()
        # A socket's path must be short, and pytest's temporary directories can be too long.
        self._runtime: Path = hub_of._runtime if hub_of else Path(tempfile.mkdtemp(prefix="box-", dir="/tmp"))
        self._guest = hub_of is not None
        self.env = _environment(self.home, self._runtime)
        self.env["PATH"] = _without_desktop(self.env["PATH"], self._runtime / "no-desktop")
        self.env[DEADLINE_VARIABLE] = str(self.deadline_factor)
        self.env["SYNAPSE_TEST_COMMIT_WAIT_S"] = "0"
        if hub_of:
            self.env["XDG_STATE_HOME"] = hub_of.env["XDG_STATE_HOME"]
        self.state = Path(self.env["XDG_STATE_HOME"]) / "synapse-git"
        self.home.mkdir(parents=True)
        self.cwd.mkdir(parents=True)
        (self.home / ".gitconfig").write_text(_GIT)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if self._guest:
            return
        self.stop_hub()
        shutil.rmtree(self._runtime, ignore_errors=True)

    def run(
        self,
        *argv: Argument,
        agent: str = "",
        cwd: Path | None = None,
        env: dict[str, str] | None = None,
        stdin: bytes = b"",
        timeout_s: float = 60,
    ) -> Result:
        """Run a program and wait for it. ``agent`` sets SYNAPSE_AGENT, and ``env`` adds to the box's environment.

        ``synapse-git`` from this checkout is called in this process, which takes a tenth of the time. To run it in a
        separate process, give its path: ``PROGRAMS / "synapse-git"``.
        """
        where = self.env | (env or {}) | ({"SYNAPSE_AGENT": agent} if agent else {})
        # `with` and `run` start a child that writes to the real standard output, so they need a separate process.
        forks = argv[1:2] in (("with",), ("run",))
        ours = argv[0] == "synapse-git" and not forks and where.get("PATH", "").startswith(f"{PROGRAMS}:")
        if ours and not self.within and threading.current_thread() is threading.main_thread():
            return called(lambda words: app.main(words, where), argv, env=where, cwd=cwd or self.cwd, stdin=stdin)
        ended = subprocess.run(
            [os.fsencode(part) for part in (*self.within, *argv)],
            cwd=cwd or self.cwd,
            env=where,
            input=stdin,
            capture_output=True,
            timeout=timeout_s,
            check=False,
        )
        return Result(ended.returncode, _text(ended.stdout), _text(ended.stderr))

    def synapse(self, *arguments: Argument, agent: str = "", cwd: Path | None = None, **given: Any) -> Result:
        """Run ``synapse-git ARGUMENTS``."""
        return self.run("synapse-git", *arguments, agent=agent, cwd=cwd, **given)

    def git(self, *arguments: Argument, agent: str = "", cwd: Path | None = None, **given: Any) -> Result:
        """Run ``git ARGUMENTS``. Its hooks act for ``agent``."""
        return self.run("git", *arguments, agent=agent, cwd=cwd, **given)

    def done(self, *argv: Argument, **given: Any) -> str:
        """Run a program that must succeed, and return its standard output."""
        ended = self.run(*argv, **given)
        assert ended.code == 0, f"{argv} ended with {ended.code}:\n{ended.text}"
        return ended.out

    def write(self, path: str, text: str = "changed\n", *, cwd: Path | None = None) -> Path:
        """Make or overwrite a file below ``cwd``."""
        file = (cwd or self.cwd) / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def copy(self, prepared: Path, name: str = "repo") -> Path:
        """Copy the repository ``prepared`` into the working directory.

        If it has synapse-git IDs, the copy gets new ones.
        """
        root = self.cwd / name
        # Skip ``copies``, since a watcher may be writing there.
        shutil.copytree(prepared, root, symlinks=True, ignore=shutil.ignore_patterns("copies", "*.sample"))
        for kind in ("worktree", "repository"):
            if (root / ".git/synapse" / kind).exists():
                checkout_ids.put(str(root / ".git"), kind)
        return root

    def init(self, name: str = "repo") -> Path:
        """Create a repository with one commit of `BASE` below the working directory. The guard is not installed."""
        root = self.cwd / name
        # Git's template without its sample hooks, which would be a third of the files that tests copy and delete.
        self.done("git", "init", "-q", "--template=", root)
        (root / ".git/hooks").mkdir(exist_ok=True)
        self.write(".git/info/exclude", "# Patterns for this repository only.\n", cwd=root)
        for path, text in BASE.items():
            self.write(path, text, cwd=root)
        self.done("git", "add", ".", cwd=root)
        self.done("git", "commit", "-qm", "base", cwd=root)
        return root

    def address(self) -> str:
        """Return the recorded path of the hub's socket. Raises: FileNotFoundError, if no hub has ever run."""
        return os.fsdecode((self.state / "address").read_bytes().removesuffix(b"\n"))

    def hub_pid(self) -> int:
        """Return the PID of the process that serves the hub's socket, as the kernel reports it, or 0 if none does."""
        try:
            with socket.socket(socket.AF_UNIX) as line:
                line.connect(self.address())
                return _peer_pid(line)
        except OSError:
            return 0

    def stop_hub(self) -> None:
        """End the box's hub, if one runs, and wait until it is gone."""
        pid = self.hub_pid()
        if pid in (0, os.getpid()):
            return
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
            while not _ends(pid, _STOP_S):
                os.kill(pid, signal.SIGKILL)


def called(
    main: Callable[[list[str]], int], argv: Sequence[Argument], *, env: dict[str, str], cwd: Path, stdin: bytes = b""
) -> Result:
    """Call a program's ``main`` in this process, and return the result that a separate process would give."""
    before, (out, err) = os.getcwd(), (io.BytesIO(), io.BytesIO())
    os.chdir(cwd)
    try:
        with (
            mock.patch.dict(os.environ, env, clear=True),
            mock.patch.object(sys, "stdin", io.TextIOWrapper(io.BytesIO(stdin))),
            mock.patch.object(sys, "stdout", io.TextIOWrapper(out, "utf-8", write_through=True)),
            mock.patch.object(sys, "stderr", io.TextIOWrapper(err, "utf-8", write_through=True)),
        ):
            code = main([os.fsdecode(word) for word in argv])
            return Result(code, _text(out.getvalue()), _text(err.getvalue()))
    finally:
        os.chdir(before)
        hub_client.Asker.agent, hub_client.Asker.pending = "", 0


def _environment(home: Path, runtime: Path) -> dict[str, str]:
    kept = {name: os.environ[name] for name in _KEPT if name in os.environ}
    return kept | {
        "HOME": str(home),
        # A hub in a team is named after its user. A real login may be one of the names that tests give.
        "USER": "tester",
        "PATH": f"{PROGRAMS}:{_NO_SERVICES}:{os.environ.get('PATH', os.defpath)}",
        "LC_ALL": "C.UTF-8",
        "TERM": "dumb",
        "XDG_RUNTIME_DIR": str(runtime),
        "XDG_STATE_HOME": str(home / ".local/state"),
        "XDG_DATA_HOME": str(home / ".local/share"),
        "XDG_CONFIG_HOME": str(home / ".config"),
        "XDG_CACHE_HOME": str(home / ".cache"),
        "GIT_CONFIG_NOSYSTEM": "1",
    }


def _without_desktop(search_path: str, stubs: Path) -> str:
    """Return ``search_path`` with the machine's notification programs hidden behind ones that do nothing.

    A hub shows urgent warnings unless its user has turned that off, and would reach the developer's real desktop.
    """
    installed = [name for name in ("notify-send", "osascript") if shutil.which(name, path=search_path)]
    if not installed:
        return search_path
    stubs.mkdir(exist_ok=True)
    for name in installed:
        (stubs / name).write_text("#!/bin/sh\n")
        (stubs / name).chmod(0o755)
    return search_path.replace(f"{PROGRAMS}:", f"{PROGRAMS}:{stubs}:", 1)


def _text(raw: bytes) -> str:
    return raw.decode("utf-8", "surrogateescape")


def _peer_pid(line: socket.socket) -> int:
    if sys.platform == "darwin":
        return int(line.getsockopt(0, 2))  # SOL_LOCAL, LOCAL_PEERPID
    pid, _, _ = struct.unpack("3i", line.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    return int(pid)


def _ends(pid: int, timeout_s: float) -> bool:
    """Return true if the process ends within the timeout. It is not reaped."""
    try:
        process = os.pidfd_open(pid)
    except AttributeError, OSError:  # macOS, or Linux before 5.3
        deadline = time.monotonic() + timeout_s
        while _alive(pid) and time.monotonic() < deadline:
            time.sleep(0.01)
        return not _alive(pid)
    with open(process, "rb", buffering=0):
        ending = select.poll()
        ending.register(process, select.POLLIN)
        return bool(ending.poll(timeout_s * 1000))


def _alive(pid: int) -> bool:
    """Return true if the process is running. A zombie is not, since a container's PID 1 may never reap it."""
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return sys.platform == "darwin"
