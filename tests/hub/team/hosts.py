"""Simulates several machines on one computer. Each is a `Box` with its own hub and its own clone."""

import json
import os
import signal
import socket
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from synapse_git.base import hub_process
from synapse_git.client import hub_client
from tests.support.box import Box, Result

NAMESPACE = "acme/api"
PROMPTLY_S = 14.0
"""How soon a change must have reached another hub.

This outlasts a member's longest pause before it reconnects, but not the pause between the keep-alives of an idle feed.
"""


class Host(Box):
    """One machine of a team. ``name`` is its hub's name, and ``repo`` is its clone, with the guard installed."""

    def __init__(self, root: Path, name: str) -> None:
        super().__init__(root / name)
        self.name = name
        self.repo = self.cwd

    def clone(self, origin: Path) -> None:
        """Clone ``origin``, install the guard there, and run all later commands in that clone."""
        self.repo = self.cwd / "api"
        self.done("git", "clone", "-q", origin, self.repo)
        self.cwd = self.repo
        self.done("synapse-git", "install")

    def clear(self) -> None:
        """Release the claims of this host's agents, and reset the clone to origin/HEAD."""
        for claim in self.synapse("status", "--json").json()["claims"]:
            if "/" not in claim["owner"]:
                self.done("synapse-git", "release", "-t", claim["task_id"], agent=claim["owner"])
        self.done("git", "reset", "-q", "--hard", "origin/HEAD")
        self.done("git", "clean", "-ffdq")

    def ask(self, target: str, body: dict[str, Any], *, key: str) -> dict[str, Any]:
        """Post ``body`` to the hub with the idempotency key ``key``, and return the JSON answer."""
        now = time.monotonic()
        headers = [("Content-Type", "application/json"), ("Idempotency-Key", key)]
        with hub_client.connect(self.env, deadline=now + 10, start_deadline=now + 10) as line:
            document: dict[str, Any] = json.loads(line.ask("POST", target, headers, json.dumps(body).encode()).body)
        return document

    def commit(self, path: str, agent: str) -> Result:
        """Change ``path`` and try to commit it."""
        self.write(path, f"by {agent}\n")
        self.done("git", "add", path)
        return self.git("commit", "-qm", "x", agent=agent)


def origin(box: Box) -> Path:
    """Create a bare repository with one commit for the hosts to clone."""
    made = box.init("origin")
    bare = made.parent / "api.git"
    box.done("git", "clone", "-q", "--bare", made, bare)
    return bare


def free_port() -> int:
    """Return a port on which nothing is listening."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port: int = listener.getsockname()[1]
        return port


def start_team(owner: Host, *options: str, at: str = "127.0.0.1") -> tuple[str, str]:
    """Make ``owner`` the team's owner, listening on the address ``at``. Return its URL and a token for joining."""
    told = owner.synapse("team", "init", NAMESPACE, "--listen", f"{at}:0", "--name", owner.name, "--json", *options)
    assert told.code == 0, told.text
    document = told.json()
    assert set(document) >= {"url", "token"}
    return document["url"], document["token"]


def join(host: Host, url: str, token: str, *options: str) -> Result:
    return host.synapse("team", "join", url, "--name", host.name, *options, stdin=token.encode() + b"\n")


@contextmanager
def pair(box: Box, root: Path, *init_options: str) -> Iterator[tuple[Host, Host]]:
    """Yield host a, whose hub owns the namespace, and host b, a member. Both have a clone of one repository."""
    upstream = origin(box)
    with Host(root, "a") as a, Host(root, "b") as b:
        a.clone(upstream)
        b.clone(upstream)
        joined = join(b, *start_team(a, *init_options))
        assert joined.code == 0, joined.text
        yield a, b


def heard(host: Host) -> None:
    """Make the host's hub reload hub.toml and contact its peers at once, by sending it SIGHUP."""
    os.kill(host.hub_pid(), signal.SIGHUP)


def saved_claims_file(host: Host) -> Path:
    """The file in which a member keeps the claims that it last heard of."""
    return Path(hub_process.state_dir(host.env), "known-claims.json")


def switch(owner: Host, edits: str) -> None:
    """Change the team's setting ``edits`` to "warn" or "lock". Members follow a moment later."""
    owner.done("synapse-git", "team", "init", NAMESPACE, "--edits", edits)


def remove_edits_setting(owner: Host) -> None:
    """Take ``edits`` out of the owner's hub.toml, as in a team that has never chosen. Members follow a moment later."""
    owner.stop_hub()
    settings = Path(hub_process.state_dir(owner.env), "hub.toml")
    settings.write_text(settings.read_text().replace('edits = "lock"\n', ""))
    owner.done("synapse-git", "hub", "start")


def edits_of(host: Host) -> str:
    """The team's setting ``edits``, as the host knows it."""
    (namespace,) = host.synapse("team", "status", "--json").json()["namespaces"]
    return namespace["edits"]


def invite(owner: Host, *options: str) -> tuple[str, str]:
    """Create an invitation, and return its URL and token."""
    document = json.loads(owner.done("synapse-git", "team", "invite", "--json", *options))
    return document["url"], document["token"]
