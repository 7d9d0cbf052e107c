"""Stream this hub's changes to the other hubs of its teams ("peers"). Start at `Feed.stream`.

The stream, or "feed", carries claims, messages and outlines. An outline lists the line ranges that a worktree or branch
has changed and not yet merged. A peer first gets all that it lacks in the namespaces that the two hubs share, and then
each change, in batches. Nothing is queued for a peer. It only has a position in the logs of `claim_relay` and
`outline_relay`.

Each batch ends with that position, as a cursor from which a later connection can resume. A cursor is valid only until
this process ends, since outlines are not stored and the journal may have been restored. A peer reopens its feed every
ten minutes to compare the two hubs' clocks, on which its cached leases depend.
"""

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
from synapse_hub.peers.claim_relay import ClaimRelay
from synapse_hub.peers.feed_lines import FeedStart, Outlines, UpTo, encode_line
from synapse_hub.peers.membership import Membership
from synapse_hub.peers.outline_board import OutlineBoard
from synapse_hub.peers.outline_relay import OutlineRelay, RelayPosition
from synapse_hub.peers.pacer import Pacer
from synapse_hub.writer import Hub

_PAGE_BYTES = 64 << 10
# The pause between two batches with outlines, counted over all peers. Sending a full batch takes about a third of this
# time.
_OUTLINES_PAUSE_S = 0.002
# Changes are collected for this long before a batch is sent. The time grows with the team, since each batch costs a
# write to each peer.
_BATCH_S = 0.03
_BATCH_PER_PEER_S = 0.0005
# A cursor is `SCOPE.EVENT_NUMBER.OUTLINE_REVISION`.
_CURSOR = re.compile(r"(\w+)\.(\d{1,18})\.(\d{1,18})", re.ASCII)


@dataclass(frozen=True)
class _Sharing:
    """What this hub shares with one peer, according to one version of hub.toml.

    Attributes:
        file: that version of hub.toml.
        scope: a hash of this process's id and the shared namespaces. A feed position is valid only in its scope.
        edits: each namespace that is sent to the peer, with its ``edits`` setting.
        owned: all namespaces that this hub owns.
        moved: the peer's namespaces that this hub has transferred to another owner.
        machines: the members of the shared namespaces.
    """

    file: HubFile
    scope: str
    edits: dict[str, str]
    owned: tuple[str, ...]
    moved: tuple[str, ...]
    machines: tuple[str, ...]


@dataclass
class Listener:
    """One peer's open feed, and what the peer has been sent.

    Attributes:
        state: the hub's state from which the last batch was made.
        scope: the `_Sharing.scope` in which ``seq`` and ``outlines`` are valid.
        seq: the number of the event up to which the peer has all claims.
        letters: the number of the last message that was sent to the peer.
        now: the time up to which ``state`` is known to have been current.
        sharing: None before the first batch.
    """

    state: State
    scope: str = ""
    seq: int = 0
    outlines: RelayPosition = field(default_factory=RelayPosition)
    letters: int = 0
    now: float = 0.0
    sharing: _Sharing | None = None


class Feed:
    """The sending side of all feeds to this hub's peers. Use it on the event loop only."""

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
        """Log ``events``, which have led to ``state``, and schedule a batch. Call it for each new state, in order."""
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
        for wakeup in self._streams:
            wakeup.set()
        if self._streams:
            # Even if nothing changes, send a batch as a keep-alive.
            self._wake_after(FEED_IDLE_SECONDS)

    def close(self) -> None:
        """End all streams, because the hub is stopping."""
        self._closed = True
        self._wake_streams()

    def listen(self, state: State, cursor: str = "") -> Listener:
        """Begin a feed at ``state``, for a peer that already has everything up to ``cursor``.

        If the cursor is invalid, the peer gets everything.
        """
        if found := _CURSOR.fullmatch(cursor):
            scope, seq, revision = found.groups()
            return Listener(state, scope, int(seq), RelayPosition(int(revision)))
        return Listener(state)

    async def stream(self, peer: str, cursor: str = "") -> AsyncGenerator[bytes]:
        """Yield the feed for ``peer``, until it leaves the team or disconnects.

        A slow peer pauses only its own stream.
        """
        listener, wakeup = self.listen(self._hub.state, cursor), asyncio.Event()
        self._streams.add(wakeup)
        if len(self._streams) == 1:
            self._wake_streams()
        self.connections[peer] += 1
        try:
            while not self._closed and peer in self._team.peers:
                wakeup.clear()
                self._outlines.log_changes()
                # Outlines are not urgent, so the streams take turns to send them. The pacer sets `wakeup` when this
                # stream's turn comes.
                with_outlines = self._outlines.has_updates(listener.outlines) and self._pacer.take_turn(wakeup)
                lines = self.batch(peer, listener, with_outlines=with_outlines)
                while page := _next_page(lines):
                    # Another hub that shares this journal may have taken over. The peer must get its feed from that
                    # hub.
                    if self._hub.behind:
                        return
                    yield page
                    if len(page) >= _PAGE_BYTES:
                        # However many streams are waiting, let only one go on in each iteration of the event loop.
                        async with self._paging:
                            await asyncio.sleep(0)
                if listener.outlines.revision < self._outlines.revision:
                    self._pacer.queue(wakeup)
                await wakeup.wait()
        finally:
            self._streams.discard(wakeup)
            self._pacer.remove(wakeup)
            self.connections[peer] -= 1

    def batch(self, peer: str, listener: Listener, *, with_outlines: bool = False) -> Iterator[bytes]:
        """Yield the lines that ``peer`` has not been sent yet.

        The state is immutable, so the caller may consume the lines slowly.
        """
        clock = self._hub.known_until()
        if self._claims.state.seq >= listener.state.seq:
            listener.state = self._claims.state
        state = listener.state
        # If the hub has a newer state, that state is about to be passed to `publish`. This batch is then only known to
        # be current up to its own last event.
        known_until = clock if self._hub.state.seq == state.seq else state.last_at
        listener.now = max(listener.now, known_until)

        previous_sharing = listener.sharing
        # Read the settings before the first `yield`. A transfer of a namespace to another owner could change all of
        # them in the middle of the batch.
        sharing = previous_sharing
        if sharing is None or sharing.file is not self._team.settings:
            sharing = self._sharing(peer)
        # `changed` has the keys of the claims to send. None means that the peer needs all claims.
        if listener.scope == sharing.scope:
            changed = self._claims.changed(listener.seq, state)
        else:
            changed, listener.outlines = None, RelayPosition()
        listener.sharing, listener.scope, listener.seq = sharing, sharing.scope, state.seq

        if previous_sharing is None or changed is None:
            yield encode_line(FeedStart(self._hub.hub_id, state.seq, clock, resumed=changed is not None))
            listener.letters = 0
        for key in state.claims if changed is None else changed:
            # `key[0]` is the claim's namespace. The keys of `edits` are the namespaces that this peer gets.
            if key[0] in sharing.edits:
                yield self._claims.line(peer, key, state)
        for message in self._claims.letters(peer, state, listener.letters):
            listener.letters = message.seq
            yield encode_line(message)
        updates = self._outlines.member_lists(sharing.edits, listener.outlines)
        if with_outlines:
            updates += self._outlines.updates(peer, sharing.edits, listener.outlines)
        for update in updates:
            yield encode_line(Outlines(msgspec.Raw(msgspec.json.encode(update))))
        yield encode_line(self._batch_end(listener, sharing, previous_sharing))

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

    def _batch_end(self, listener: Listener, sharing: _Sharing, previous_sharing: _Sharing | None) -> UpTo:
        knows_machines = previous_sharing is not None and previous_sharing.machines == sharing.machines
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
