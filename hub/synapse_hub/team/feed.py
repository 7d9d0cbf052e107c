"""Stream this hub's changes to the other hubs of its teams.

A peer first gets all that it lacks in the namespaces that the two share, and then each change. A batch ends with its
position. Nothing is queued for a peer: it has a position in the logs of `claim_relay` and `outline_relay`.

A feed is reopened every ten minutes to compare the clocks, on which cached leases depend. Its cursor ends with the
owner's process, since outlines are not stored and the journal may have been restored.
"""

from __future__ import annotations

import asyncio
import hashlib
import re
import secrets
from collections import Counter
from collections.abc import AsyncGenerator, Iterator, Sequence
from dataclasses import dataclass, field

import msgspec

from synapse_git.base.constants import FEED_IDLE_SECONDS
from synapse_hub.core.events import Event
from synapse_hub.core.state import State
from synapse_hub.hub_config import HubFile
from synapse_hub.team.claim_relay import ClaimRelay
from synapse_hub.team.feed_lines import FeedStart, Outlines, UpTo, encode_line
from synapse_hub.team.membership import Membership
from synapse_hub.team.outline_board import OutlineBoard
from synapse_hub.team.outline_relay import OutlineRelay, RelayPosition
from synapse_hub.team.pacer import Pacer
from synapse_hub.writer import Hub

_PAGE_BYTES = 64 << 10
# Between two batches with outlines, to whichever peers. A full one takes about a third of this to send.
_OUTLINES_PAUSE_S = 0.002
# Changes are batched for this long. It grows with the team, since each batch costs a write to each peer.
_BATCH_S = 0.03
_BATCH_PER_PEER_S = 0.0005
_CURSOR = re.compile(r"(\w+)\.(\d{1,18})\.(\d{1,18})", re.ASCII)


@dataclass(frozen=True)
class _Sharing:
    """What ``file`` means for one peer. ``edits`` has that setting for each namespace that the peer is sent.

    ``scope`` identifies this process and those namespaces. A position is valid only in its scope.
    """

    file: HubFile
    scope: str
    edits: dict[str, str]
    owned: tuple[str, ...]
    moved: tuple[str, ...]
    machines: tuple[str, ...]


@dataclass
class Listener:
    """One peer's open feed, and what it has been sent.

    ``state``: that of the last batch, which was the present at ``now``. ``seq``: the event up to which the peer has
    all claims. ``letters``: the number of its last message. ``sharing``: None before the first batch.
    """

    state: State
    scope: str = ""
    seq: int = 0
    outlines: RelayPosition = field(default_factory=RelayPosition)
    letters: int = 0
    now: float = 0.0
    sharing: _Sharing | None = None


class Feed:
    """Streams changes to the other hubs of this hub's teams. On the event loop only."""

    def __init__(self, hub: Hub, team: Membership, outlines: OutlineBoard) -> None:
        self._hub = hub
        self._team = team
        self._claims = ClaimRelay(hub.state, team)
        self._outlines = OutlineRelay(outlines, team)
        self._process_id = secrets.token_hex(8)
        self._streams: set[asyncio.Event] = set()
        self._is_waking = False
        self._timer: asyncio.TimerHandle | None = None
        self._pacer = Pacer(_OUTLINES_PAUSE_S)
        self._paging = asyncio.Lock()
        self._closed = False
        # How many feeds are open to each peer.
        self.connections = Counter[str]()

    def publish(self, events: Sequence[Event], state: State) -> None:
        """Log ``events``, which have led to ``state``, and schedule a batch. Call it for each publication, in order."""
        self._claims.publish(events, state)
        self.wake()

    def wake(self) -> None:
        """Schedule a batch, since claims, outlines or the team have changed."""
        if self._streams and not self._is_waking:
            self._is_waking = True
            self._wake_after(_BATCH_S + _BATCH_PER_PEER_S * len(self._streams))

    def _wake_after(self, delay_s: float) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_later(delay_s, self._wake_streams)

    def _wake_streams(self) -> None:
        self._is_waking = False
        for news in self._streams:
            news.set()
        if self._streams:
            self._wake_after(FEED_IDLE_SECONDS)  # the keep-alive

    def close(self) -> None:
        """End all streams, since the hub stops."""
        self._closed = True
        self._wake_streams()

    def listen(self, state: State, cursor: str = "") -> Listener:
        """Begin a feed at ``state``, for a peer that has all up to ``cursor``. With a bad cursor it gets everything."""
        if found := _CURSOR.fullmatch(cursor):
            scope, seq, revision = found.groups()
            return Listener(state, scope, int(seq), RelayPosition(int(revision)))
        return Listener(state)

    async def stream(self, peer: str, cursor: str = "") -> AsyncGenerator[bytes, None]:
        """Yield the feed for ``peer``, until it leaves the team or disconnects.

        A slow peer pauses only its own stream.
        """
        listener, news = self.listen(self._hub.state, cursor), asyncio.Event()
        self._streams.add(news)
        if len(self._streams) == 1:
            self._wake_streams()
        self.connections[peer] += 1
        try:
            while not self._closed and peer in self._team.peers:
                news.clear()
                self._outlines.log_changes()
                with_outlines = self._outlines.has_updates(listener.outlines) and self._pacer.take_turn(news)
                lines = self.batch(peer, listener, with_outlines=with_outlines)
                while page := _next_page(lines):
                    if self._hub.behind:
                        return  # the hub that leads now tells it
                    yield page
                    if len(page) >= _PAGE_BYTES:
                        async with self._paging:  # one more page in each round of the loop, however many wait
                            await asyncio.sleep(0)
                if listener.outlines.revision < self._outlines.revision:
                    self._pacer.queue(news)
                await news.wait()
        finally:
            self._streams.discard(news)
            self._pacer.remove(news)
            self.connections[peer] -= 1

    def batch(self, peer: str, listener: Listener, *, with_outlines: bool = False) -> Iterator[bytes]:
        """Yield the lines that ``peer`` has not been sent yet. The state is immutable, so this may take its time."""
        clock = self._hub.known_until()
        if self._claims.state.seq >= listener.state.seq:
            listener.state = self._claims.state
        state = listener.state
        # If the hub knows more, that is about to be published here.
        known_until = clock if self._hub.state.seq == state.seq else state.last_at
        listener.now = max(listener.now, known_until)

        before = listener.sharing
        # Read before anything is yielded, since a transfer changes all of it.
        sharing = before if before and before.file is self._team.settings else self._sharing(peer)
        if listener.scope == sharing.scope:
            changed = self._claims.changed(listener.seq, state)
        else:
            changed, listener.outlines = None, RelayPosition()
        listener.sharing, listener.scope, listener.seq = sharing, sharing.scope, state.seq

        if before is None or changed is None:
            yield encode_line(FeedStart(self._hub.hub_id, state.seq, clock, resumed=changed is not None))
            listener.letters = 0
        for key in state.claims if changed is None else changed:
            if key[0] in sharing.edits:
                yield self._claims.line(peer, key, state)
        for letter in self._claims.letters(peer, state, listener.letters):
            listener.letters = letter.seq
            yield encode_line(letter)
        updates = self._outlines.member_lists(sharing.edits, listener.outlines)
        if with_outlines:
            updates += self._outlines.updates(peer, sharing.edits, listener.outlines)
        for update in updates:
            yield encode_line(Outlines(msgspec.Raw(msgspec.json.encode(update))))
        yield encode_line(self._end(listener, sharing, before))

    def _sharing(self, peer: str) -> _Sharing:
        team = self._team
        file, owned = team.settings, tuple(team.owned())
        shared = sorted(set(team.shared_with(peer)).intersection(owned))
        return _Sharing(
            file,
            scope=hashlib.sha256(ascii((self._process_id, shared)).encode()).hexdigest()[:16],
            edits={name: team.edits(name) for name in shared},
            owned=owned,
            moved=tuple(team.moved_for(peer)),
            machines=tuple(sorted(team.members_of(shared))),
        )

    def _end(self, listener: Listener, sharing: _Sharing, before: _Sharing | None) -> UpTo:
        knows_machines = before is not None and before.machines == sharing.machines
        return UpTo(
            listener.seq,
            listener.now,
            owns=sharing.owned,
            stamp=self._team.rollback.stamp(),
            urls=self._team.urls,
            moved=sharing.moved,
            edits=sharing.edits,
            new_url=self._team.new_url,
            machines=None if knows_machines else sharing.machines,
            cursor=f"{listener.scope}.{listener.seq}.{listener.outlines.revision}",
            more=listener.outlines.revision < self._outlines.revision,
        )


def _next_page(lines: Iterator[bytes]) -> bytes:
    """Join the next lines, until they fill a page or end."""
    page = bytearray()
    for line in lines:
        page += line
        if len(page) >= _PAGE_BYTES:
            break
    return bytes(page)
