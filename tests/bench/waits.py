"""Measure how soon a waiting claim is granted, and how much many waiters slow down an unrelated claim."""

import http.client
import json
import socket
import statistics
import time
from contextlib import closing

from tests.bench.measure import Row
from tests.cli.waiting_claims import queued, until_queued
from tests.hub.team.hosts import NAMESPACE, pair
from tests.support.box import Box
from tests.support.waiting import until

ROUNDS = 100
WAITERS = 100
GRANT_GOAL = 2.0
CROWD_GOAL = 1.2
# Lets the hub finish writing the previous request.
APART_S = 0.012


class Client:
    """An agent with a persistent connection to its hub. Its name is also its task ID."""

    def __init__(self, host: Box, namespace: str, agent: str) -> None:
        self._task = {"task_id": agent, "agent": agent, "namespace": namespace}
        self._connection = http.client.HTTPConnection("hub")
        self._connection.sock = socket.socket(socket.AF_UNIX)
        self._connection.sock.connect(host.address())

    def send(self, verb: str, **fields: object) -> None:
        body = json.dumps(self._task | fields)
        self._connection.request("POST", f"/v2/{verb}", body, {"Content-Type": "application/json"})

    def receive(self) -> None:
        response = self._connection.getresponse()
        body = response.read()
        if response.status != 200:
            raise RuntimeError(f"the hub answered {body!r}")

    def ask(self, verb: str, **fields: object) -> float:
        """Send a request, wait for the answer, and return the seconds that this took."""
        time.sleep(APART_S)
        began = time.perf_counter()
        self.send(verb, **fields)
        self.receive()
        return time.perf_counter() - began

    def close(self) -> None:
        self._connection.close()


def rows(box: Box) -> list[Row]:
    """The clients use HTTP directly, so the start of a command is not included."""
    box.done("synapse-git", "hub", "start")
    found = [_grant("alone", box, box, "local:bench"), _crowd("alone", box, box, "local:bench")]
    with pair(box, box.cwd) as (owner, member):
        found += [_grant("on a member", member, owner, NAMESPACE), _crowd("on a member", member, owner, NAMESPACE)]
    return found


def _grant(where: str, host: Box, owner: Box, namespace: str) -> Row:
    """Measure the time from sending a release until the waiter's grant. It includes the release request."""
    plain, passed = [], []
    with closing(Client(host, namespace, "ana")) as holder, closing(Client(host, namespace, "bob")) as waiter:
        for _ in range(ROUNDS):
            plain.append(holder.ask("claim", paths=["src"]))
            waiter.send("claim", paths=["src"], wait_s=60)
            until_queued(owner)
            time.sleep(APART_S)
            began = time.perf_counter()
            holder.send("release")
            waiter.receive()
            passed.append(time.perf_counter() - began)
            holder.receive()
            waiter.ask("release")
    return _row(f"from a release to the waiter's grant, {where}; baseline: a plain claim", passed, plain, GRANT_GOAL)


def _crowd(where: str, host: Box, owner: Box, namespace: str) -> Row:
    with closing(Client(host, namespace, "ana")) as holder:
        holder.ask("claim", paths=["src"])
    quiet, crowded = [], []
    for _ in range(3):
        quiet += _unrelated_claims(host, namespace)
        waiters = [Client(host, namespace, f"waiter-{number}") for number in range(WAITERS)]
        for waiter in waiters:
            waiter.send("claim", paths=["src"], wait_s=600)
        until(lambda: queued(owner) == WAITERS)
        crowded += _unrelated_claims(host, namespace)
        for waiter in waiters:
            waiter.close()
        until(lambda: queued(owner) == 0)
    return _row(f"a claim beside {WAITERS} waiters, {where}; baseline: beside none", crowded, quiet, CROWD_GOAL)


def _unrelated_claims(host: Box, namespace: str) -> list[float]:
    seconds = []
    with closing(Client(host, namespace, "eva")) as client:
        for _ in range(ROUNDS // 2):
            seconds.append(client.ask("claim", paths=["docs"]))
            client.ask("release")
    return seconds


def _row(title: str, seconds: list[float], baseline: list[float], goal: float) -> Row:
    return Row(title, statistics.median(seconds) * 1e3, statistics.median(baseline) * 1e3, goal)
