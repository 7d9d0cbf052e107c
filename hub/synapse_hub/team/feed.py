"""What a hub tells the other hubs of its teams, as it happens: one JSON document a line, for as long as they listen.

First everything that is claimed in the namespaces that the two share, then what changes. Each batch ends with how far
that is. Principals stay here, and of checkpoints and messages a peer gets those of its own agents only.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncGenerator, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import get_args

import msgspec

from synapse_git.base.constants import FEED_IDLE_SECONDS, HUB_AGENT
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.core.events import ClaimGranted, Event, TaskHandedOff
from synapse_hub.core.messages import Message
from synapse_hub.core.state import State
from synapse_hub.team.membership import Membership
from synapse_hub.team.outline_board import OutlineBoard
from synapse_hub.team.outline_relay import OutlineRelay
from synapse_hub.writer import Hub

_PAGE = 500
# Changes are gathered for so long, so that a busy hub tells of many at once.
_GATHER_S = 0.03


class Line(msgspec.Struct, frozen=True, gc=False, tag_field="kind"):
    """Base of all. Times are by the clock of the hub that tells, names as the hub that is told knows agents."""


class Snapshot(Line, frozen=True, tag="snapshot"):
    """All claims at event ``seq`` of the journal of ``hub_id`` follow. ``now``: what the lease clock shows."""

    hub_id: str
    seq: int
    now: float


class Claimed(Line, frozen=True, tag="claimed"):
    """The claim as it is now. ``host``: the hub whose agent holds it."""

    host: str
    claim: Claim


class Freed(Line, frozen=True, tag="freed"):
    """Nobody holds the task any more."""

    namespace: str
    task_id: str


class Letter(Line, frozen=True, tag="letter"):
    """A message that waits for an agent of the hub that is told. ``seq``: its number here."""

    seq: int
    sender: str
    to: str
    body: str


class Outlines(Line, frozen=True, tag="outlines"):
    """An update of `outline_relay`. Releases before 0.6.0 skip it."""

    update: msgspec.Raw


class UpTo(Line, frozen=True, tag="up_to"):
    """Everything up to event ``seq`` is told, and was so when the lease clock showed ``now``.

    ``owns``: the namespaces that this hub says it owns (Spec: INV-CR-4); ``stamp``: see `RollbackCheck`;
    ``urls``: where it is found, if that may change; ``moved``: namespaces of the listener that it has transferred;
    ``edits``: that setting of each namespace in which the listener is a member. Releases before 0.6.0 send none.
    ``new_url``: where this hub has moved its listener. ``machines``: the members of the listener's teams, or None if
    they have not changed. Releases before 0.7.0 send none.
    """

    seq: int
    now: float
    owns: tuple[str, ...] = ()
    stamp: str = ""
    urls: tuple[str, ...] = ()
    moved: tuple[str, ...] = ()
    edits: dict[str, str] = {}
    new_url: str = ""
    machines: tuple[str, ...] | None = None


AnyLine = Snapshot | Claimed | Freed | Letter | Outlines | UpTo
_KINDS = {line.__struct_config__.tag for line in get_args(AnyLine)}


class _Kind(msgspec.Struct):
    kind: str


def decode_line(text: str) -> AnyLine | None:
    """One line of a feed; None for a kind that a later release added. Raises: msgspec.MsgspecError."""
    try:
        line: AnyLine = msgspec.json.decode(text, type=AnyLine)
    except msgspec.ValidationError:
        if msgspec.json.decode(text, type=_Kind).kind in _KINDS:
            raise
        return None
    return line


class Listener:
    """One peer's open feed, and what it still has to be sent.

    ``changed``: tasks to tell of, None: all. ``state``: what they are told from, and was the present at ``now``.

    ``letters``: the number of the last message that was told.
    """

    def __init__(self, state: State, outlines: OutlineRelay) -> None:
        self.state = state
        self.outlines = outlines
        self.changed: set[TaskKey] | None = None
        self.now = 0.0
        self.letters = 0
        self.shared: frozenset[str] = frozenset()
        self.machines: set[str] = set()
        self.news = asyncio.Event()


class Feed:
    """Streams changes to the other hubs of this hub's teams. On the event loop only."""

    def __init__(self, hub: Hub, team: Membership, outlines: OutlineBoard) -> None:
        self._outlines = outlines
        self._hub = hub
        self._team = team
        self._listeners: set[Listener] = set()
        self._closed = False
        # How many feeds are open to each peer.
        self.connections = Counter[str]()

    def publish(self, events: Sequence[Event], state: State) -> None:
        """``state`` is what the hub knows after ``events``. Call it for each publication, in order."""
        keys = set(_tasks(events))
        for listener in self._listeners:
            if state.seq - len(events) > listener.state.seq:
                listener.changed = None  # some were missed
            elif listener.changed is not None:
                listener.changed |= keys
            if state.seq >= listener.state.seq:
                listener.state = state
            listener.news.set()

    def wake(self) -> None:
        """The team or its outlines have changed: send a batch now."""
        for listener in self._listeners:
            listener.news.set()

    def close(self) -> None:
        """The hub stops: nobody is to wait for the end of what has none."""
        self._closed = True
        self.wake()

    def listen(self, state: State) -> Listener:
        """Somebody who has heard nothing yet, in a hub that knows ``state``."""
        listener = Listener(state, OutlineRelay(self._outlines, self._team))
        self._listeners.add(listener)
        return listener

    async def stream(self, peer: str) -> AsyncGenerator[bytes, None]:
        """The lines for ``peer``, until it leaves the team or goes away."""
        listener = self.listen(self._hub.state)
        self.connections[peer] += 1
        try:
            while not self._closed and peer in self._team.peers:
                lines = self.batch(peer, listener)
                while page := b"".join(msgspec.json.encode(line) + b"\n" for line in islice(lines, _PAGE)):
                    if self._hub.behind:
                        return  # the hub that leads now tells it
                    yield page
                with suppress(TimeoutError):
                    await asyncio.wait_for(listener.news.wait(), FEED_IDLE_SECONDS)
                    await asyncio.sleep(_GATHER_S)
        finally:
            self._listeners.discard(listener)
            self.connections[peer] -= 1

    def batch(self, peer: str, listener: Listener) -> Iterator[AnyLine]:
        """What ``peer`` has not been told yet. The state is immutable, so this may take its time."""
        listener.news.clear()
        state, known_until = listener.state, self._hub.known_until()
        # Read together, before anything is yielded: a transfer changes all three.
        owned, moved = tuple(self._team.owned()), tuple(self._team.moved_for(peer))
        shared = frozenset(self._team.shared_with(peer)).intersection(owned)
        machines = self._team.members_of(shared)
        if self._hub.state.seq != state.seq:
            known_until = state.last_at  # what came after it is about to be published here
        now = listener.now = max(listener.now, known_until)
        changed, listener.changed = listener.changed if shared == listener.shared else None, set()
        listener.shared = shared
        if changed is None:
            yield Snapshot(self._hub.hub_id, state.seq, now)
            changed = {key for key in state.claims if key[0] in shared}
            listener.letters = 0
        for key in changed:
            if key[0] in shared:
                yield self._claimed(peer, claim) if (claim := state.claims.get(key)) else Freed(*key)
        for message in self._letters(peer, state, listener.letters):
            listener.letters = max(listener.letters, message.seq)
            yield self._letter(peer, message)
        for namespace in shared:
            yield from map(Outlines, listener.outlines.updates(peer, namespace))
        edits: dict[str, str] = {name: self._team.edits(name) for name in shared}
        new_machines = None if machines == listener.machines else tuple(sorted(machines))
        listener.machines = machines
        stamp = self._team.rollback.stamp()
        yield UpTo(state.seq, now, owned, stamp, self._team.urls, moved, edits, self._team.new_url, new_machines)

    def _claimed(self, peer: str, claim: Claim) -> Claimed:
        host = self._team.names.host(claim.owner)
        checkpoint = claim.checkpoint if host == peer else None
        renamed = claim.renamed(lambda name: self._team.names.told_to(peer, name))
        return Claimed(host, msgspec.structs.replace(renamed, principal="", checkpoint=checkpoint))

    def _letters(self, peer: str, state: State, after: int) -> Iterable[Message]:
        boxes = (box for name, box in state.mail.boxes.items() if name.startswith(f"{peer}/"))
        return sorted((one for box in boxes for one in box if one.seq > after), key=lambda one: one.seq)

    def _letter(self, peer: str, message: Message) -> Letter:
        sent, names = message.sent, self._team.names
        sender = sent.sender if sent.sender == HUB_AGENT else names.told_to(peer, sent.sender)
        return Letter(message.seq, sender, names.told_to(peer, sent.to or ""), sent.body)


def _tasks(events: Iterable[Event]) -> Iterator[TaskKey]:
    """The tasks that events are about."""
    for event in events:
        if isinstance(event, ClaimGranted | TaskHandedOff):
            yield event.claim.key
        elif (task_id := getattr(event, "task_id", None)) and (namespace := getattr(event, "namespace", None)):
            yield namespace, task_id
