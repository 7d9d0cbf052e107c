"""Compare a team member's claims, commits and edits with the same operations outside a team.

A member forwards its claim to the team's owner. Its commit may be covered by a cached lease.
"""

import itertools
import json
import os
import signal
import socket
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from tests.bench.measure import Action, Row, medians, process
from tests.hub.team.far_member import far_pair
from tests.hub.team.hosts import NAMESPACE, Host, pair
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import Box

CLAIMS = 400
COMMITS = 30
CLAIM_GOAL = 3.0
# The pause after a release. Real agents claim only now and then, and a claim directly after a release would wait for
# the hub to finish writing that release.
APART_S = 0.012
COMMIT_GOAL = 1.1
EDITS = 60
EDIT_GOAL = 1.1
OFFLINE_GOAL = 1.2
IDLE_S = 6.0
IDLE_COMMITS = 7


def rows(box: Box) -> list[Row]:
    """Two hubs run on one machine, and use TLS over loopback. Local claims and commits use the member's hub."""
    with pair(box, box.cwd, "--edits", "warn") as (owner, member), Host(box.cwd, "lone") as lone:
        lone.clone(member.repo)
        edits = {"member": _editor(member), "lone": _editor(lone)}
        found = [_edits("an edit on a member", edits)]
        pid = owner.hub_pid()
        os.kill(pid, signal.SIGSTOP)
        try:
            found.append(_edits("an edit on a member whose owner is frozen", edits))
        finally:
            os.kill(pid, signal.SIGCONT)
        member.clear()
        found = [_claims(member), _commits(member), *found]
    with Box(box.cwd / "far") as other:
        return found + link_rows(other)


def link_rows(box: Box) -> list[Row]:
    """Measure a commit that no lease covers: after an idle pause at several round-trip times, and then offline."""
    with (
        Box(box.cwd / "direct") as direct,
        pair(direct, direct.cwd, "--edits", "warn") as (_, near),
        far_pair(box, box.cwd) as (_, far, link),
    ):
        commits, changes = {}, {}
        for name, host in (("near", near), ("far", far)):
            commits[name] = process(["git", "commit", "-qm", "change"], host.env, host.repo)
            changes[name] = _change(host, host.repo)

        def pause(round_trip_ms: int) -> None:
            link.round_trip_s = round_trip_ms / 1e3
            changes["far"]()
            time.sleep(IDLE_S)

        pauses = {f"{ms} ms": partial(pause, ms) for ms in (0, 30, 150)}
        taken = medians(dict.fromkeys(pauses, commits["far"]), IDLE_COMMITS, pauses)
        found = []
        for ms in (30, 150):
            title = f"a commit at {ms} ms; baseline: at 0 ms, plus one round trip"
            found.append(Row(title, taken[f"{ms} ms"] * 1e3, taken["0 ms"] * 1e3 + ms, COMMIT_GOAL))
        link.silent = True
        taken = medians(commits, COMMITS, changes)
        return [
            *found,
            Row("a commit offline; baseline: online", taken["far"] * 1e3, taken["near"] * 1e3, OFFLINE_GOAL),
        ]


def _edits(title: str, edits: dict[str, Action]) -> Row:
    taken = medians(edits, EDITS)
    return Row(f"{title}; baseline: on a lone machine", taken["member"] * 1e3, taken["lone"] * 1e3, EDIT_GOAL)


def _editor(host: Host) -> Action:
    """Return an action that makes an edit with both hooks. Each edit writes a new file, so it takes a claim."""
    host.done("synapse-git", "agents", "install", "claude", "--user")
    agent, numbers = SimulatedAgent.started(host, route=InstalledHooks, batches=False), itertools.count()
    return lambda: agent.write(f"edit-{next(numbers)}.py")


def _claims(host: Host) -> Row:
    line = _Line(host.state)
    actions: dict[str, Action] = {}
    before: dict[str, Action] = {}
    for name, namespace in (("carried", NAMESPACE), ("local", "local:bench")):
        actions[name], before[name] = _pair(line, namespace)
    taken = medians(actions, CLAIMS, before)
    return Row(
        "a claim carried to its owner; baseline: a local one", taken["carried"] * 1e3, taken["local"] * 1e3, CLAIM_GOAL
    )


def _pair(line: _Line, namespace: str) -> tuple[Callable[[], None], Callable[[], None]]:
    """Return two actions: one claims a free path, and the other releases it and pauses."""
    numbers = itertools.count()
    held: list[str] = []

    def claim() -> None:
        task = f"bench-{next(numbers)}"
        held.append(task)
        line.ask("/v2/claim", {"task_id": task, "agent": "ben", "namespace": namespace, "paths": [f"bench/{task}"]})

    def release() -> None:
        if held:
            line.ask("/v2/release", {"task_id": held.pop(), "agent": "ben", "namespace": namespace})
            time.sleep(APART_S)

    return claim, release


class _Line:
    """A persistent connection to the hub whose state directory is ``state``."""

    def __init__(self, state: Path) -> None:
        self._socket = socket.socket(socket.AF_UNIX)
        self._socket.connect(os.fsdecode((state / "address").read_bytes().removesuffix(b"\n")))

    def ask(self, target: str, body: dict[str, object]) -> None:
        raw = json.dumps(body).encode()
        head = (
            f"POST {target} HTTP/1.1\r\nHost: hub\r\nContent-Type: application/json\r\nContent-Length: {len(raw)}\r\n"
        )
        self._socket.sendall(head.encode() + b"\r\n" + raw)
        answer = b""
        while True:
            answer += self._socket.recv(65536)
            head_, mark, rest = answer.partition(b"\r\n\r\n")
            if mark and len(rest) >= int(head_.lower().partition(b"content-length: ")[2].partition(b"\r\n")[0]):
                break
        if not answer.startswith(b"HTTP/1.1 200"):
            raise RuntimeError(f"the hub answered {answer[:500]!r}")


def _commits(host: Host) -> Row:
    """Compare a commit of one claimed file in the team's repository with one in a purely local repository."""
    home = host.repo.with_name("alone")
    host.done("git", "clone", "-q", host.repo, home)
    host.done("synapse-git", "install", cwd=home)
    actions: dict[str, Action] = {}
    before: dict[str, Action] = {}
    env = host.env | {"SYNAPSE_AGENT": "ben"}
    for name, root in (("covered", host.repo), ("local", home)):
        host.done("synapse-git", "claim", "-t", f"bench-{name}", "src", "--ttl", "2h", cwd=root, agent="ben")
        actions[name] = process(["git", "commit", "-qm", "change"], env, root)
        before[name] = _change(host, root)
    taken = medians(actions, COMMITS, before)
    return Row(
        "a commit that a cached lease covers; baseline: a local one",
        taken["covered"] * 1e3,
        taken["local"] * 1e3,
        COMMIT_GOAL,
    )


def _change(host: Host, root: Path) -> Action:
    numbers = itertools.count()

    def change() -> None:
        host.write("src/bench.py", f"{next(numbers)}\n", cwd=root)
        host.done("git", "add", ".", cwd=root)

    return change
