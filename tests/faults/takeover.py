"""Two hubs that share a PostgreSQL journal, their clients, and the faults that force a failover.

Start with `play`, which injects one fault after another while clients send requests.
"""

import itertools
import random
import signal
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Self

from synapse_git.base.errors import HubUnreachable
from synapse_git.client.hub_client import HubConnection
from synapse_hub import hub_config
from synapse_hub.hub_config import HubFile
from tests.faults.clients import Client, Crowd
from tests.faults.history import Call
from tests.faults.scale import LONG
from tests.faults.served import Served, ask
from tests.hub.team.proxy import Proxy
from tests.support import postgres

CLIENTS = 16
_PATIENCE_S = 1.5
# Longer than a hub's lease, so that the other hub takes over.
FULL_OUTAGE_S = 4.5
_OUTAGE_S = FULL_OUTAGE_S if LONG else 1.2


class Owners:
    """Two hubs, a primary database, and a standby database if ``replicated``.

    ``ways[hub][database]`` is the proxy through which that hub reaches that database.
    """

    def __init__(self, directory: Path, root: Path, *, replicated: bool, outage_s: float = _OUTAGE_S) -> None:
        self._outage_s = outage_s
        self._stack = ExitStack()
        self.databases = [postgres.Server()]
        if replicated:
            self.databases.append(postgres.Server())
        self._directory, self._root = directory, root

    def __enter__(self) -> Self:
        primary, *standby = self.databases
        self._stack.enter_context(primary)
        for one in standby:
            self._stack.callback(one.__exit__)
            one.follow(primary)
        name = primary.new().rpartition("/")[2]
        self.ways = [[self._stack.enter_context(Proxy(one.port)) for one in self.databases] for _ in "ab"]
        self.hubs = []
        for hub, ways in zip("ab", self.ways, strict=True):
            served = Served(self._directory / hub, self._root)
            served.state.mkdir(parents=True)
            places = ",".join(f"127.0.0.1:{way.port}" for way in ways)
            hub_config.write(str(served.state), HubFile(journal=f"postgresql://synapse@{places}/{name}"))
            self.hubs.append(self._stack.enter_context(served))
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def leader(self) -> int:
        """Wait until a hub grants claims, and return its index."""
        deadline = time.monotonic() + 20
        while time.monotonic() < deadline:
            for number, hub in enumerate(self.hubs):
                try:
                    with hub.line(_PATIENCE_S) as line:
                        if ask(line, "/v2/health").get("granting"):
                            return number
                except OSError, HubUnreachable:
                    pass
            time.sleep(0.02)
        raise AssertionError("no hub leads")

    # ---- the faults; each method repairs its fault before it returns ----

    def kill_hub(self, number: int) -> None:
        self.hubs[number].kill()
        time.sleep(0.1)
        self.hubs[number].start()

    def stop_hub(self, number: int) -> None:
        """Pause the hub for the length of an outage, so that the other hub can replace it."""
        self.hubs[number].signal(signal.SIGSTOP)
        time.sleep(self._outage_s)
        self.hubs[number].signal(signal.SIGCONT)

    def cut_hub_off(self, number: int) -> None:
        """Silence the hub's links to the databases for the length of an outage, without closing them."""
        for way in self.ways[number]:
            way.silent = True
        time.sleep(self._outage_s)
        for way in self.ways[number]:
            way.silent = False

    def kill_database(self, _: int) -> None:
        self.databases[0].kill()
        time.sleep(0.3)
        self.databases[0].start()

    def promote(self, _: int) -> None:
        """Kill the primary and promote its standby. The old primary is then rebuilt as the new standby."""
        old, new = self.databases
        old.kill()
        new.promote()
        self.databases = [new, old]
        old.follow(new)


class Member(Client):
    """A client that asks the hub that answered last, and switches to the other hub if it gets no answer or a 503."""

    owners: Owners

    def __init__(self, hub: Served, agent: str, chance: random.Random) -> None:
        super().__init__(hub, agent, chance)
        self._at = chance.randrange(2)

    def _connected(self) -> HubConnection:
        return self.owners.hubs[self._at].line(_PATIENCE_S)

    def _exchange(self, line: HubConnection, verb: str, body: dict[str, Any], key: str) -> dict[str, Any]:
        line._deadline = time.monotonic() + _PATIENCE_S
        answer = super()._exchange(line, verb, body, key)
        if answer["http"] == 503:
            raise HubUnreachable("it stands by")
        return answer

    def _once(self, verb: str, body: dict[str, Any], key: str) -> Call:
        call = super()._once(verb, body, key)
        if call.answer is None:
            self._at = 1 - self._at
            time.sleep(0.1)
        elif not LONG:
            time.sleep(self._chance.uniform(0, 0.4))  # other tests want the processors too
        return call


@contextmanager
def asking(owners: Owners) -> Iterator[list[Call]]:
    """Keep many clients sending requests until the block ends. Yields the list of their calls."""
    crowd = Crowd(owners.hubs[0], 10**9, 0, CLIENTS, type("Asking", (Member,), {"owners": owners}))
    crowd.patience_s = 3600.0
    thread = threading.Thread(target=crowd.run)
    thread.start()
    try:
        yield crowd.calls
    finally:
        crowd.finish()
        thread.join(60)


def play(owners: Owners, faults: int, seed: int) -> tuple[list[Call], list[float]]:
    """Inject ``faults`` faults. Return all calls, and for each fault the longest time without a grant."""
    kinds = [owners.kill_hub, owners.stop_hub, owners.cut_hub_off, owners.kill_database, owners.promote]
    chance = random.Random(seed)
    began = []
    with asking(owners) as calls:
        for number in range(faults):
            leader = owners.leader()
            time.sleep(0.3)
            began.append(time.monotonic())
            kinds[number % len(kinds)](leader if chance.random() < 0.8 else 1 - leader)
        owners.leader()
        time.sleep(0.5)
    granted = sorted(one.answered for one in calls if one.answer and one.answer["http"] == 200)
    return calls, [_gap(granted, at, end) for at, end in zip(began, [*began[1:], float("inf")], strict=True)]


def _gap(granted: list[float], since: float, until: float) -> float:
    """Return the longest pause between two times in ``granted`` that overlaps ``since`` to ``until``."""
    pairs = itertools.pairwise(granted)
    return max(after - before for before, after in pairs if since < after and before < until)
