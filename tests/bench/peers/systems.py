"""Adapters for the programs that are compared. Each program syncs a claim to disk before it answers.

A system has a ``box`` and the ``pid`` of its server. `client` yields a function ``ask(verb, task_number)`` that claims
or releases. `hold` raises the number of live claims. If ``guards`` is true, commits in the box's repository are checked
against those claims.
"""

import asyncio
import json
import socket
import subprocess
import sys
import time
from contextlib import ExitStack, asynccontextmanager, closing, suppress

lazy import aetcd
lazy from synapse_channel.core import journal, persistence, state_models
lazy from websockets.asyncio.client import connect

from tests.bench.wire import Connection, Enrolment, Refused, forwarding_headers
from tests.hub.team.hosts import NAMESPACE, free_port, origin, start_team
from tests.support.waiting import until

CLIENTS = 16
# One user may hold 128 claims, and one member 1,024.
USERS = 8
MOST_LIVE = 15_000


def path_of(task):
    return f"lib/part{task % 100}/file{task}.py"


class System:
    routes = ("local",)
    guards = False

    def __init__(self, box, stack):
        self.box, self.pid, self._live = box, 0, 0
        self._servers = stack.enter_context(ExitStack())

    async def hold(self, live):
        async def take(number):
            async with self.client(self.routes[-1], number) as ask:
                for task in range(self._live + number, live, CLIENTS):
                    await ask("claim", task)

        await asyncio.gather(*map(take, range(CLIENTS)))
        self._live = live

    def _serve(self, port, *command):
        quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        server = self._servers.enter_context(subprocess.Popen(command, env=self.box.env, cwd=self.box.home, **quiet))
        self._servers.callback(server.terminate)
        self.pid = server.pid

        def is_listening():
            assert server.poll() is None, f"{command} has ended"
            with suppress(OSError), socket.create_connection(("127.0.0.1", port)):
                return True
            return False

        until(is_listening, 120)


class Hub(System):
    """A team's owner. A member's requests have TLS, a signature and an idempotency key. Nobody reads the feed."""

    routes = ("local", "member")
    guards = True

    def __init__(self, box, stack, *init_options):
        super().__init__(box, stack)
        box.clone(origin(box))
        start_team(box, "--edits", "warn", *init_options)
        box.env["SYNAPSE_AGENT"] = "ana"
        box.done("synapse-git", "claim", "src", "-t", "commits")
        self._enrolment = Enrolment(box, CLIENTS)
        for number in range(CLIENTS):
            asyncio.run(self._enrolment.join(f"member-{number}"))
        self.pid = box.hub_pid()

    @asynccontextmanager
    async def client(self, route, number):
        if route == "local":
            connection = Connection(*await asyncio.open_unix_connection(self.box.address()))
        else:
            connection = await self._enrolment.connect(f"member-{number}")

        async def ask(verb, task):
            body = {"namespace": NAMESPACE, "task_id": f"task-{task}", "agent": f"agent-{number}"}
            if verb == "claim":
                body["paths"] = [path_of(task)]
            headers = forwarding_headers(task // CLIENTS % USERS) if route == "member" else {}
            await connection.post(f"/v2/{verb}", body, headers)

        with closing(connection):
            # The hub closes a new connection that sends nothing, so send a ping at once.
            await connection.post("/v2/ping", {})
            yield ask


class Etcd(System):
    """One node, over gRPC. A claim is a transaction on one key, so it does not exclude a claim on its folder."""

    def __init__(self, box, stack):
        super().__init__(box, stack)
        self._port = free_port()
        for_clients, for_nodes = f"http://127.0.0.1:{self._port}", f"http://127.0.0.1:{free_port()}"
        box.env |= {
            "ETCD_LISTEN_CLIENT_URLS": for_clients,
            "ETCD_ADVERTISE_CLIENT_URLS": for_clients,
            "ETCD_LISTEN_PEER_URLS": for_nodes,
            "ETCD_INITIAL_ADVERTISE_PEER_URLS": for_nodes,
            "ETCD_INITIAL_CLUSTER": f"default={for_nodes}",
        }
        self._serve(self._port, "etcd")

    @asynccontextmanager
    async def client(self, _route, number):
        async with aetcd.Client("127.0.0.1", self._port, options={"grpc.enable_http_proxy": 0}) as etcd:
            lease, holder, operations = await etcd.lease(3600), f"agent-{number}".encode(), etcd.transactions

            async def ask(verb, task):
                key = path_of(task).encode()
                if verb == "claim":
                    condition, write = operations.version(key) == 0, operations.put(key, holder, lease.id)
                else:
                    condition, write = operations.value(key) == holder, operations.delete(key)
                succeeded, _ = await etcd.transaction([condition], [write], [])
                if not succeeded:
                    raise Refused(f"{verb} of {key}")

            yield ask


class Channel(System):
    """synapse-channel, with a journal and with its quotas turned off. It also notifies each client of every claim."""

    async def hold(self, live):
        """Restart the server on a journal that already has the claims. Requesting thousands would take many minutes."""
        self._servers.close()
        self._port, database, now = free_port(), self.box.home / f"{live}.db", time.time()
        with closing(persistence.EventStore(database)) as store:
            for task in range(live):
                scope = {"paths": (path_of(task),), "epoch": task + 1}
                claim = state_models.TaskClaim(f"task-{task}", f"holder-{task % CLIENTS}", "", now, now + 3600, **scope)
                store.append(journal.EventKind.CLAIM, claim.as_persisted_dict())
        options = ["--host=127.0.0.1", f"--port={self._port}", f"--db={database}", "--log-level=ERROR"]
        options += ["--rate=0", "--host-rate=0", f"--max-claims-per-agent={2 * MOST_LIVE}"]
        options += [f"--max-connections-per-host={4 * CLIENTS}"]
        self.box.env["PYTHONPATH"] = ":".join(sys.path)
        self._serve(self._port, sys.executable, "-c", "from synapse_channel.cli import main; main()", "hub", *options)

    @asynccontextmanager
    async def client(self, _route, number):
        plain = dict.fromkeys(("proxy", "compression", "max_queue", "max_size", "ping_interval"))
        sender = f"agent-{number}-{time.monotonic_ns()}"
        async with connect(f"ws://127.0.0.1:{self._port}", **plain) as session:

            async def send(kind, **fields):
                await session.send(json.dumps(dict(fields, type=kind, sender=sender, target="System", payload="")))

            async def ask(verb, task):
                await send(verb, task_id=f"task-{task}", paths=[path_of(task)])
                answer = ""
                while f"{verb}_granted" not in answer or f'"task-{task}"' not in answer:
                    answer = await session.recv()
                    if f"{verb}_denied" in answer or '"error"' in answer:
                        raise Refused(answer)

            await send("heartbeat")
            yield ask
