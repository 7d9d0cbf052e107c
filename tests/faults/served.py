"""Run a hub as a separate process, from the checkout or from a broken copy, so that tests can kill and restart it."""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Self

from synapse_git.base.errors import HubUnreachable
from synapse_git.client.hub_client import HubConnection
from tests.faults import child, tree

JSON = ("Content-Type", "application/json")
_PATIENCE_S = 20.0


class Served:
    """A hub process. As a context manager, it starts the hub and kills it at the end.

    ``state`` is the hub's state directory, and ``pid`` is the PID of the current process.
    """

    def __init__(
        self,
        home: Path,
        root: Path = tree.ROOT,
        prepare: Callable[[], None] | None = None,
        before: Sequence[str] = (),
    ) -> None:
        """``prepare`` runs in the child process before the hub starts. ``before`` is a prefix for its command."""
        self._root = root
        self._before = before
        self._prepare = prepare
        # A Unix socket's path has a low length limit, so use a short directory.
        self._runtime = Path(tempfile.mkdtemp(prefix="hub-", dir="/tmp"))
        self._env = child.environment(root, home) | {"XDG_RUNTIME_DIR": str(self._runtime)}
        self.state = home / "state" / "synapse-git"
        self._process: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()
        shutil.rmtree(self._runtime, ignore_errors=True)

    @property
    def pid(self) -> int:
        assert self._process is not None
        return self._process.pid

    def start(self) -> None:
        """Start the hub, and return once its health check succeeds."""
        self.state.mkdir(parents=True, exist_ok=True)
        with open(self.state / "test.log", "ab") as log:
            self._process = subprocess.Popen(
                [*self._before, sys.executable, "-m", "synapse_hub", "run"],
                cwd=self._root, env=self._env, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                preexec_fn=self._prepare,
            )  # fmt: skip
        deadline = time.monotonic() + _PATIENCE_S
        while True:
            try:
                with self.line(2.0) as line:
                    if line.ask("GET", "/v2/health").status == 200:
                        return
            except OSError, HubUnreachable:
                pass
            if time.monotonic() > deadline or self._process.poll() is not None:
                raise RuntimeError((self.state / "test.log").read_text()[-2000:])
            time.sleep(0.01)

    def kill(self) -> None:
        """Kill the hub, and wait until it has exited."""
        if self._process is not None:
            self._process.kill()
            self._process.wait(_PATIENCE_S)

    def signal(self, number: signal.Signals) -> None:
        """Send the hub a signal, without waiting for its effect."""
        assert self._process is not None
        self._process.send_signal(number)

    def line(self, seconds: float) -> HubConnection:
        """Return a new connection to the hub, with a deadline in ``seconds``.

        Raises: OSError, HubUnreachable.
        """
        path = os.fsdecode((self.state / "address").read_bytes().removesuffix(b"\n"))
        return HubConnection(path, time.monotonic() + seconds)

    def path(self) -> str:
        """Return the path of the hub's socket."""
        return os.fsdecode((self.state / "address").read_bytes().removesuffix(b"\n"))


def ask(line: HubConnection, target: str, body: Mapping[str, Any] | None = None, key: str = "") -> dict[str, Any]:
    """Send one request, and return the JSON answer with the HTTP status added as ``http``.

    Without ``body`` it is a GET.
    """
    headers = [JSON] + ([("Idempotency-Key", key)] if key else [])
    method, raw = ("GET", b"") if body is None else ("POST", json.dumps(body).encode())
    answer = line.ask(method, target, headers, raw)
    return {**json.loads(answer.body), "http": answer.status}
