"""A private PostgreSQL server for tests, which runs as an unprivileged user."""

import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from importlib.util import find_spec
from itertools import count
from pathlib import Path
from typing import Any, Self

lazy import psycopg

from tests.hub.team.hosts import free_port
from tests.support.ports import listens
from tests.support.waiting import until

_PLACES = ("/usr/lib/postgresql/*/bin", "/opt/homebrew/opt/postgresql*/bin", "/usr/local/opt/postgresql*/bin")
_PATIENCE_S = 20.0
# The server refuses to run as root.
_NOBODY = 65534
# With round robin, a client's next transaction gets another of the server's connections.
_POOLER_SETTINGS = """
[databases]
* = host=127.0.0.1 port={server_port}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = trust
auth_file = users
pool_mode = transaction
server_round_robin = 1
"""


def programs() -> Path | None:
    """Return the directory of the server's programs, or None if PostgreSQL is not installed."""
    if found := shutil.which("initdb"):
        return Path(found).resolve().parent
    places = [*Path("/").glob(pattern[1:]) for pattern in _PLACES]
    return max((path for path in places if (path / "initdb").exists()), default=None)


MISSING = "" if programs() else "PostgreSQL is not installed: apt install postgresql, or brew install postgresql"
if not find_spec("psycopg"):
    MISSING = "psycopg is not installed: ./install.sh --test does it"


class Server:
    """A server to use as a context manager. It listens on 127.0.0.1 at ``port``, which is known before it starts."""

    def __init__(self, port: int = 0) -> None:
        self.port = port or free_port()
        self.directory = Path(tempfile.mkdtemp(prefix="postgres-", dir="/tmp"))
        self._data = self.directory / "data"
        self._process: subprocess.Popen[Any] | None = None
        self._names = count()
        self.as_user: dict[str, Any] = {}
        if os.geteuid() == 0:
            self.as_user = {"user": _NOBODY, "group": _NOBODY, "extra_groups": []}
            os.chown(self.directory, _NOBODY, _NOBODY)

    def __enter__(self) -> Self:
        # Give no encoding, like a server that was set up on a machine without a locale.
        self._run("initdb", "-D", self._data, "-U", "synapse", "-A", "trust", "--no-sync", "--locale=C")
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()
        shutil.rmtree(self.directory, ignore_errors=True)

    def _run(self, program: str, *arguments: str | Path) -> None:
        found = programs()
        assert found is not None
        subprocess.run(
            [found / program, *arguments], check=True, capture_output=True, cwd=self.directory, **self.as_user
        )

    def start(self) -> None:
        """Start the server, and wait until it accepts connections."""
        found = programs()
        assert found is not None
        words = [f"port={self.port}", f"unix_socket_directories={self.directory}", "max_connections=50"]
        words.append("dynamic_shared_memory_type=mmap")  # a server that is killed would leave files in /dev/shm
        command: list[str | Path] = [
            found / "postgres",
            "-D",
            self._data,
            *(word for one in words for word in ("-c", one)),
        ]
        with open(self.directory / "log", "ab") as log:
            process: subprocess.Popen[Any] = subprocess.Popen(
                command, cwd=self.directory, stdin=subprocess.DEVNULL, stdout=log, stderr=log, **self.as_user
            )
        self._process = process
        deadline = time.monotonic() + _PATIENCE_S
        while True:
            try:
                psycopg.connect(self.url("postgres"), connect_timeout=2).close()
                return
            except psycopg.Error:
                if time.monotonic() > deadline or process.poll() is not None:
                    raise RuntimeError((self.directory / "log").read_text()[-2000:]) from None
            time.sleep(0.02)

    def follow(self, primary: Server) -> None:
        """Discard all data, and restart as a synchronous standby of ``primary``, whose commits then wait for it."""
        self.kill()
        shutil.rmtree(self._data, ignore_errors=True)
        self._run("pg_basebackup", "-D", self._data, "-R", "-c", "fast", "--no-sync", "-d", primary.url("postgres"))
        self.set("synchronous_standby_names", "")
        self.start()
        primary.set("synchronous_standby_names", "*")

    def promote(self) -> None:
        """Promote this standby to primary. It has no standby yet, so its commits wait for none."""
        self._run("pg_ctl", "promote", "-D", self._data)

    def set(self, name: str, value: str) -> None:
        with open(self._data / "postgresql.auto.conf", "a") as file:
            file.write(f"{name} = '{value}'\n")
        if self._process is not None:
            self._run("pg_ctl", "reload", "-D", self._data)

    def signal(self, number: signal.Signals) -> None:
        """Send a signal to the server and to all its child processes."""
        assert self._process is not None
        children = subprocess.run(["pgrep", "-P", str(self._process.pid)], capture_output=True, text=True).stdout
        for pid in (self._process.pid, *map(int, children.split())):
            with suppress(ProcessLookupError):
                os.kill(pid, number)

    def kill(self) -> None:
        """Kill the server. This is like a power failure, except that the page cache survives."""
        if self._process is not None:
            self.signal(signal.SIGKILL)
            self._process.wait(_PATIENCE_S)
            self._process = None

    def url(self, name: str) -> str:
        return f"postgresql://synapse@127.0.0.1:{self.port}/{name}"

    def new(self) -> str:
        """Create an empty database, and return its URL."""
        name = f"synapse{next(self._names)}"
        with psycopg.connect(self.url("postgres"), autocommit=True) as database:
            database.execute(f"CREATE DATABASE {name}".encode())
        return self.url(name)


POOLER = shutil.which("pgbouncer", path=f"{os.environ.get('PATH', os.defpath)}{os.pathsep}/usr/sbin")


@contextmanager
def pooled(server: Server, url: str) -> Iterator[str]:
    """Run PgBouncer in front of ``server``, lending connections by the transaction. Yield its address for ``url``."""
    assert POOLER is not None
    port = free_port()
    (server.directory / "users").write_text('"synapse" ""\n')
    (server.directory / "pooler.ini").write_text(_POOLER_SETTINGS.format(port=port, server_port=server.port))
    quiet = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.DEVNULL)
    with subprocess.Popen([POOLER, "pooler.ini"], cwd=server.directory, **quiet, **server.as_user) as pooler:
        try:
            until(lambda: listens(port), _PATIENCE_S)
            yield url.replace(f":{server.port}/", f":{port}/")
        finally:
            pooler.kill()
