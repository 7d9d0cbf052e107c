"""Measure durable claims and guarded commits beside many live claims, and compare with other programs.

A pair is the claim of a free path, and its release. One process plays all clients, which limits a fast server.
etcd needs `etcd` on PATH and the Python package aetcd. synapse-channel needs the package of that name.
"""

import argparse
import asyncio
import itertools
import shutil
import statistics
import sys
import tempfile
import time
from contextlib import AsyncExitStack, ExitStack
from importlib.util import find_spec
from pathlib import Path

import psutil
import uvloop

from tests.bench.comparison import Table, programs
from tests.bench.peers.systems import CLIENTS, MOST_LIVE, Channel, Etcd, Hub
from tests.hub.team.hosts import Host
from tests.support import postgres

OTHERS = ("postgresql", "etcd", "synapse-channel")
ROUNDS, COMMITS = 3, 15
_tasks = itertools.count(MOST_LIVE)


def why_missing(name):
    if name == "postgresql":
        return postgres.MISSING
    if name == "etcd" and not shutil.which("etcd"):
        return "install Debian's etcd-server, or conda-forge's etcd"
    package = "aetcd" if name == "etcd" else name
    return "" if find_spec(package.replace("-", "_")) else f"pip install {package}"


def start_systems(root, stack, options):
    def new_host():
        return stack.enter_context(Host(Path(tempfile.mkdtemp(dir=root)), "server"))

    systems = {}
    for name, installation in programs(root, options.against).items():
        host = new_host()
        if installation:
            installation.activate(host)
        systems[name] = Hub(host, stack)
    for name in options.beside:
        if why := why_missing(name):
            print(f"{name} is left out: {why}", file=sys.stderr)
        elif name == "postgresql":
            database = stack.enter_context(postgres.Server()).new()
            systems["with PostgreSQL"] = Hub(new_host(), stack, "--journal", database)
        elif name == "etcd":
            systems[name] = Etcd(new_host(), stack)
        else:
            systems[name] = Channel(new_host(), stack)
    return systems


def processor_s(system):
    return sum(psutil.Process(system.pid).cpu_times()[:2])


async def pairs(system, route, clients, seconds):
    """Return the claim-and-release pairs per second, and the server's processor time for each pair in ms.

    The processor time of a separate database is not counted.
    """

    async def work(ask, until):
        count = 0
        while not count or time.perf_counter() < until:
            task = next(_tasks)
            await ask("claim", task)
            await ask("release", task)
            count += 1
        return count

    async with AsyncExitStack() as stack:
        askers = [await stack.enter_async_context(system.client(route, number)) for number in range(clients)]
        await work(askers[0], until=0)
        began, spent_s = time.perf_counter(), processor_s(system)
        done = sum(await asyncio.gather(*(work(ask, began + seconds) for ask in askers)))
        return done / (time.perf_counter() - began), 1e3 * (processor_s(system) - spent_s) / done


def commits(system):
    """Returns the median time of a commit, and the server's processor time for each, in ms."""
    taken_s, spent_s = [], processor_s(system)
    for _ in range(COMMITS):
        system.box.write("src/a.py", f"a = {next(_tasks)}\n")
        system.box.done("git", "add", "src")
        began = time.perf_counter()
        system.box.done("git", "commit", "-qm", "change")
        taken_s.append(time.perf_counter() - began)
        time.sleep(0.1)
    return 1e3 * statistics.median(taken_s), 1e3 * (processor_s(system) - spent_s) / COMMITS


async def measure(systems, live, seconds, table):
    for name, system in systems.items():
        await system.hold(live)
        if system.guards:
            taken_ms, spent_ms = commits(system)
            table.add(name, f"{live:,} live: a commit, ms", taken_ms)
            table.add(name, f"{live:,} live: a commit, processor ms", spent_ms)
    for route, clients in itertools.product(Hub.routes, (1, CLIENTS)):
        results = {name: [] for name, system in systems.items() if route in system.routes}
        # Alternate between the systems, so that a burst of load affects all of them alike.
        for name in [*results] * ROUNDS:
            results[name].append(await pairs(systems[name], route, clients, seconds))
        for name, rounds in results.items():
            rate, spent_ms = map(statistics.median, zip(*rounds, strict=True))
            table.add(name, f"{live:,} live, {clients} {route}: pairs a second", rate)
            table.add(name, f"{live:,} live, {clients} {route}: processor ms a pair", spent_ms)


def main():
    parser = argparse.ArgumentParser("python -m tests.bench.peers", description=__doc__)
    parser.add_argument("--live", type=int, nargs="+", default=[10, 1000, 10_000], help="numbers of live claims")
    parser.add_argument("--against", metavar="COMMIT", help="also measure this earlier release")
    parser.add_argument("--beside", nargs="*", choices=OTHERS, default=OTHERS)
    parser.add_argument("--seconds", type=float, default=1.0, help=f"of each of {ROUNDS} rounds")
    options = parser.parse_args()
    if max(options.live) > MOST_LIVE:
        parser.error(f"--live must be at most {MOST_LIVE}")
    table = Table()
    with tempfile.TemporaryDirectory(prefix="bench-") as root, ExitStack() as stack:
        systems = start_systems(Path(root), stack, options)
        with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
            for live in sorted(options.live):
                runner.run(measure(systems, live, options.seconds, table))
    print(table.markdown())


if __name__ == "__main__":
    main()
