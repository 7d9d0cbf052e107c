"""A private Gitea for tests and benchmarks. It listens on 127.0.0.1 only, and has one user."""

import getpass
import json
import shutil
import subprocess
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from tests.hub.team.hosts import free_port
from tests.support.box import Box
from tests.support.ports import listens
from tests.support.waiting import until

PROGRAM = shutil.which("gitea")
MISSING = "" if PROGRAM else "there is no `gitea` on PATH; conda-forge has it"
_USER = "forge"
_START_S = 120.0
_SETTINGS = """
RUN_USER = {account}
I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
WORK_PATH = {directory}

[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {port}
ROOT_URL = http://127.0.0.1:{port}/
DISABLE_SSH = true
OFFLINE_MODE = true
LFS_START_SERVER = true

[database]
DB_TYPE = sqlite3

[security]
INSTALL_LOCK = true

[actions]
ENABLED = false

[cron.update_checker]
ENABLED = false
"""
# Requests go straight to the loopback address, whatever proxy the environment names.
_HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Gitea(NamedTuple):
    """A running server, its user's access token, and the directory of its files."""

    port: int
    token: str
    directory: Path

    def ask(self, method: str, route: str, **fields: object) -> Any:
        """Send a request to the API, and return its JSON answer, or None if it has no body. Raises: HTTPError."""
        headers = {"Authorization": f"token {self.token}", "Content-Type": "application/json"}
        body = json.dumps(fields).encode() if fields else None
        request = urllib.request.Request(f"http://127.0.0.1:{self.port}/api/v1/{route}", body, headers, method=method)
        with _HTTP.open(request, timeout=60) as response:
            return json.loads(response.read() or "null")

    def publish(self, box: Box, repository: Path, name: str) -> str:
        """Create the repository ``name`` with the branch main of ``repository``. Return a URL that allows pushes."""
        self.ask("POST", "user/repos", name=name, default_branch="main")
        url = f"http://{_USER}:{self.token}@127.0.0.1:{self.port}/{_USER}/{name}.git"
        box.done("git", "push", "-q", url, "main", cwd=repository)
        until(lambda: not self.ask("GET", self.route_of(name))["empty"])
        return url

    def route_of(self, name: str) -> str:
        """Return the API's route for the repository ``name``."""
        return f"repos/{_USER}/{name}"

    def directory_of(self, name: str) -> Path:
        """Return the server's bare repository for ``name``."""
        return self.directory / "data/gitea-repositories" / _USER / f"{name.lower()}.git"


@contextmanager
def started(root: Path) -> Iterator[Gitea]:
    """Run a new server with its files below ``root``."""
    assert PROGRAM is not None
    port = free_port()
    with Box(root) as box:
        box.env["USER"] = getpass.getuser()
        settings = box.write("app.ini", _SETTINGS.format(account=box.env["USER"], directory=box.cwd, port=port))
        gitea = (PROGRAM, "--config", str(settings))
        box.done(*gitea, "migrate", timeout_s=_START_S)
        administer = (*gitea, "admin", "user")
        details = ("--email", "forge@example.invalid", "--random-password", "--must-change-password=false")
        box.done(*administer, "create", "--username", _USER, *details)
        token = box.done(*administer, "generate-access-token", "--username", _USER, "--scopes", "all", "--raw")
        with (
            open(box.cwd / "log.txt", "wb") as log,
            subprocess.Popen([*gitea, "web"], cwd=box.cwd, env=box.env, stdout=log, stderr=log) as server,
        ):
            try:
                until(lambda: listens(port), _START_S)
                yield Gitea(port, token.split()[-1], box.cwd)
            finally:
                server.kill()
