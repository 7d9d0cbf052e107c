"""Encode claims and messages for the feed, the stream of changes that this hub sends to each peer hub.

Each claim is for one task, so changes are tracked by task. A peer gets the messages and checkpoints (saved progress
notes) of its own agents only. It never gets a claim's principal, which identifies a user.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

import msgspec

from synapse_git.base.bounded import trim
from synapse_git.base.constants import HUB_AGENT, MAX_CACHED_CLAIMS
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.core.events import ClaimGranted, Event, TaskHandedOff
from synapse_hub.core.messages import Mail, Message
from synapse_hub.core.state import State
from synapse_hub.peers.change_log import ChangeLog
from synapse_hub.peers.feed_lines import Claimed, FeedMessage, Freed, encode_line
from synapse_hub.peers.membership import Membership

# The log keeps this many changed tasks. A peer that is further behind gets a snapshot of all claims.
_MAX_LOGGED = 10_000


class _SharedLine(NamedTuple):
    """A claim's encoded line, which can be sent to every peer that is not in ``hosts``.

    An agent's "host" is the hub on its machine. ``hosts`` has the hosts of the agents that appear in the claim. A host
    knows its own agents under different names than other hubs do, so it needs a line of its own.
    """

    claim: Claim
    hosts: frozenset[str]
    line: bytes


class ClaimRelay:
    """A log of the tasks that have changed, with a cache that encodes each claim only once for all peers.

    ``state`` is the state that was last passed to `publish`.
    """

    def __init__(self, state: State, team: Membership) -> None:
        self.state = state
        self._team = team
        self._log = ChangeLog[TaskKey]()
        # The log has every change after the event with this number.
        self._logged_from = state.seq
        self._lines: dict[TaskKey, _SharedLine] = {}
        self._lines_settings = team.settings
        self._mail: Mail | None = None
        self._mail_by_host: dict[str, list[Message]] = {}

    def publish(self, events: Sequence[Event], state: State) -> None:
        """Log the events that have led to ``state``."""
        # If events were missed, as after a reload of the journal, the log is incomplete. Start a new one.
        if state.seq - len(events) != self.state.seq:
            self._log, self._logged_from = ChangeLog(), state.seq - len(events)
        self.state = state
        for key in _tasks(events):
            self._log.add(key, state.seq)
            self._lines.pop(key, None)
        while len(self._log) > _MAX_LOGGED:
            self._logged_from = self._log.drop_oldest()

    def changed(self, seq: int, state: State) -> list[TaskKey] | None:
        """List the tasks that have changed between event ``seq`` and ``state``.

        Return None if the log does not cover that range.
        """
        if seq == state.seq:
            return []
        if self._logged_from <= seq < state.seq <= self.state.seq:
            return [key for key, _ in self._log.since(seq)]
        return None

    def line(self, peer: str, key: TaskKey, state: State) -> bytes:
        """Return the line that tells ``peer`` who holds the task ``key`` in ``state``, or that the task is free."""
        claim = state.claims.get(key)
        if claim is None:
            return encode_line(Freed(*key))
        # Agents' names in a line depend on the list of peers, so a change of hub.toml invalidates the cache.
        if self._lines_settings is not self._team.settings:
            self._lines, self._lines_settings = {}, self._team.settings
        shared = self._lines.get(key)
        if shared and shared.claim is claim and peer not in shared.hosts:
            return shared.line
        line = encode_line(self._claimed(peer, claim))
        # The `givers` are the earlier holders that have handed the task over.
        agents = [claim.holder, *(giver.agent for giver in claim.givers)]
        hosts = frozenset(map(self._team.names.host, agents))
        if peer not in hosts and peer in self._team.names.peers:
            self._lines[key] = _SharedLine(claim, hosts, line)
            trim(self._lines, MAX_CACHED_CLAIMS)
        return line

    def letters(self, peer: str, state: State, after: int) -> list[FeedMessage]:
        """List the waiting messages ("letters") for agents of ``peer`` whose numbers are greater than ``after``."""
        if state.mail is not self._mail:
            self._mail, self._mail_by_host = state.mail, _by_host(state.mail)
        return [
            self._feed_message(peer, message) for message in self._mail_by_host.get(peer, ()) if message.seq > after
        ]

    def _claimed(self, peer: str, claim: Claim) -> Claimed:
        host = self._team.names.host(claim.holder)
        checkpoint = claim.checkpoint if host == peer else None
        renamed = claim.renamed(lambda name: self._team.names.name_at(peer, name))
        return Claimed(host, msgspec.structs.replace(renamed, principal="", checkpoint=checkpoint))

    def _feed_message(self, peer: str, message: Message) -> FeedMessage:
        sent, names = message.sent, self._team.names
        sender = sent.sender if sent.sender == HUB_AGENT else names.name_at(peer, sent.sender)
        return FeedMessage(message.seq, sender, names.name_at(peer, sent.to or ""), sent.body)


def _tasks(events: Iterable[Event]) -> Iterator[TaskKey]:
    """Yield the key of each task that the events concern."""
    for event in events:
        if isinstance(event, ClaimGranted | TaskHandedOff):
            yield event.claim.key
        elif (task_id := getattr(event, "task_id", None)) and (namespace := getattr(event, "namespace", None)):
            yield namespace, task_id


def _by_host(mail: Mail) -> dict[str, list[Message]]:
    """Group the waiting messages by their recipient's hub, each group in order."""
    by_host: dict[str, list[Message]] = {}
    for name, box in mail.boxes.items():
        host, slash, _ = name.partition("/")
        if slash:
            by_host.setdefault(host, []).extend(box)
    for messages in by_host.values():
        messages.sort(key=lambda message: message.seq)
    return by_host
