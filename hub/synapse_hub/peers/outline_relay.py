"""Relay each machine's outlines from a team's owner to all its members.

An "outline" lists the line ranges that a worktree or branch has changed and not yet merged. The owner, which is the hub
that grants the team's claims, collects the outlines on its `OutlineBoard`. `OutlineRelay` turns changes of that board
into updates for the feed, the stream that the owner sends to each member in batches. `receive` applies an update at a
member.
"""

import logging
import time
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Annotated, NamedTuple

import msgspec

from synapse_git.base import texts
from synapse_git.protocol.outline import Machine
from synapse_hub import hub_config
from synapse_hub.peers.change_log import ChangeLog
from synapse_hub.peers.membership import Membership
from synapse_hub.peers.outline_board import OutlineBoard, Report, changed_outlines, is_heartbeat

# After this time, heartbeats go out with the next batch, which takes at most 15 s more. A machine is shown as stale
# after 90 s.
_HEARTBEATS_EVERY_S = 25.0
# A batch ends after this many bytes of outlines, so that the next claim does not wait behind the remaining outlines.
_BATCH_BYTES = 48 << 10

_Age = Annotated[float, msgspec.Meta(ge=0, le=1e9)]

log = logging.getLogger("synapse_hub")


class Members(msgspec.Struct, frozen=True, tag="members"):
    """The list of all machines in a team. The receiver drops the outlines of machines that are not listed.

    The list includes machines that are merely away, so members keep their outlines, even though a restarted owner no
    longer has them.
    """

    namespace: str
    machines: tuple[str, ...]


class Relayed(msgspec.Struct, frozen=True, tag="report"):
    """One machine's report, which the owner received ``age_s`` ago."""

    machine: str
    age_s: _Age
    report: Report


class Heartbeats(msgspec.Struct, frozen=True, tag="heartbeats"):
    """How long ago each machine last reported."""

    namespace: str
    ages_s: dict[str, _Age]


Update = Members | Relayed | Heartbeats


class _Topic(NamedTuple):
    """A key in the change log, which stands for one outline of a machine.

    Without ``outline_id``, it stands for the machine's list of outlines and its base branches.
    """

    namespace: str
    machine: str
    outline_id: str = ""


@dataclass
class RelayPosition:
    """What one connection has been sent.

    Attributes:
        revision: the revision of the change log up to which everything has been sent.
        members: the member list that was last sent for each namespace.
        heartbeats_due_at: the monotonic time at which to send heartbeats again.
    """

    revision: int = 0
    members: dict[str, tuple[str, ...]] = field(default_factory=dict)
    heartbeats_due_at: float = 0.0


class OutlineRelay:
    """A log of the changes to outlines in the teams that this hub owns.

    Each outline is encoded only once for all members.
    """

    def __init__(self, board: OutlineBoard, team: Membership) -> None:
        self.revision = 0
        self._board = board
        self._team = team
        self._log = ChangeLog[_Topic]()
        self._encoded: dict[_Topic, msgspec.Raw] = {}
        # The board and hub.toml as of `revision`, by namespace.
        self._members: dict[str, tuple[str, ...]] = {}
        self._machines: dict[str, dict[str, Machine]] = {}
        # The board's version and the hub.toml that `log_changes` last saw.
        self._logged: tuple[int, hub_config.HubFile] | None = None

    def has_updates(self, position: RelayPosition) -> bool:
        """Return true if anything has changed since ``position``, or if its heartbeats are due."""
        return position.revision < self.revision or time.monotonic() >= position.heartbeats_due_at

    def member_lists(self, namespaces: Collection[str], position: RelayPosition) -> list[Update]:
        """Return the member lists that have changed since ``position``, and mark them as sent.

        Send these before the reports, so that a member knows whose outlines it still lacks.
        """
        updates: list[Update] = []
        for namespace, members in self._members.items():
            if namespace in namespaces and position.members.get(namespace) != members:
                updates.append(Members(namespace, (self._team.id, *members)))
        position.members = self._members
        return updates

    def updates(self, peer: str, namespaces: Collection[str], position: RelayPosition) -> list[Update]:
        """Return the next reports and any due heartbeats for ``peer``, and advance its position.

        If the position is still below `revision` afterwards, more reports are waiting.
        """
        updates: list[Update] = []
        relayed = self._members.keys() & namespaces
        if position.revision < self.revision:
            updates += self._next_reports(peer, relayed, position)
        if position.revision == self.revision and time.monotonic() >= position.heartbeats_due_at:
            position.heartbeats_due_at = time.monotonic() + _HEARTBEATS_EVERY_S
            for namespace in relayed:
                updates += self._heartbeats(peer, namespace)
        return updates

    # ---- reading the log ----

    def _next_reports(self, peer: str, namespaces: Collection[str], position: RelayPosition) -> Iterator[Relayed]:
        """Yield a report for each machine that has changed since ``position``, up to the size limit of a batch."""
        by_machine: dict[tuple[str, str], list[msgspec.Raw]] = {}
        size, reached = 0, self.revision
        for topic, revision in self._log.since(position.revision):
            if topic.machine == peer or topic.namespace not in namespaces:
                continue
            outlines = by_machine.setdefault((topic.namespace, topic.machine), [])
            if topic.outline_id:
                outlines.append(self._encoded[topic])
                size += len(outlines[-1])
            if size >= _BATCH_BYTES:
                reached = revision
                break
        position.revision = reached
        for (namespace, name), outlines in by_machine.items():
            yield self._report(self._machines[namespace][name], outlines)

    def _heartbeats(self, peer: str, namespace: str) -> Sequence[Update]:
        others = [machine for machine in self._machines[namespace].values() if machine.name != peer]
        return [Heartbeats(namespace, {machine.name: int(self._age_s(machine)) for machine in others})]

    def _report(self, machine: Machine, outlines: Sequence[msgspec.Raw]) -> Relayed:
        ids = tuple(outline.id for outline in machine.outlines)
        report = Report(machine.namespace, ids, tuple(outlines), machine.bases)
        return Relayed(machine.name, self._age_s(machine), report)

    def _age_s(self, machine: Machine) -> float:
        if machine.name == self._team.id:
            return 0.0
        return max(time.time() - machine.heard_at, 0.0)

    # ---- writing the log ----

    def log_changes(self) -> None:
        """Bring the log up to date with the board and with hub.toml."""
        file = self._team.settings
        logged, self._logged = self._logged, (self._board.version, file)
        if logged == self._logged:
            return
        self._members = {}
        for namespace, entry in file.namespaces.items():
            # A team that has not chosen an `edits` setting exchanges no outlines.
            if entry.edits and entry.owner == file.id:
                self._members[namespace] = entry.members
        earlier = self._machines
        self._machines = {namespace: self._on_board(namespace) for namespace in self._members}
        for namespace, machines in self._machines.items():
            known = earlier.get(namespace, {})
            for name, machine in machines.items():
                self._log_report(known.pop(name, None), machine)
        # The loop above has popped each machine that is still there. The remaining machines are gone.
        for departed in earlier.values():
            for machine in departed.values():
                self._log.remove(_Topic(machine.namespace, machine.name))
                self._drop_outlines(machine, kept=())

    def _on_board(self, namespace: str) -> dict[str, Machine]:
        """Return this machine and the namespace's members that have reported, by name."""
        board, me, members = self._board, self._team.id, set(self._members[namespace])
        own = Machine(me, namespace, 0.0, board.own(namespace), board.own_bases(namespace))
        return {me: own} | {machine.name: machine for machine in board.machines(namespace) if machine.name in members}

    def _log_report(self, before: Machine | None, after: Machine) -> None:
        # A heartbeat is a report that only confirms the previous one.
        if before is after or is_heartbeat(before, after):
            return
        if before:
            self._drop_outlines(before, kept={outline.id for outline in after.outlines})
        self._append(_Topic(after.namespace, after.name))
        for outline in changed_outlines(after.outlines, before.outlines if before else ()):
            topic = _Topic(after.namespace, after.name, outline.id)
            self._encoded[topic] = msgspec.Raw(msgspec.json.encode(outline))
            self._append(topic)

    def _append(self, topic: _Topic) -> None:
        self.revision += 1
        self._log.add(topic, self.revision)

    def _drop_outlines(self, machine: Machine, kept: Collection[str]) -> None:
        for outline in machine.outlines:
            if outline.id not in kept:
                topic = _Topic(machine.namespace, machine.name, outline.id)
                self._log.remove(topic)
                del self._encoded[topic]


def receive(board: OutlineBoard, team: Membership, peer: str, raw: msgspec.Raw) -> None:
    """Apply an update from the feed of ``peer``. An invalid update is logged, and does not end the feed."""
    try:
        update: Update = msgspec.json.decode(raw, type=Update)
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        log.warning("refused outlines from %s: %s", peer, texts.safe(error))
        return
    namespace = update.report.namespace if isinstance(update, Relayed) else update.namespace
    entry = team.settings.namespaces.get(namespace)
    # Only a team's owner may relay its outlines.
    if entry is None or entry.owner != peer:
        return
    if isinstance(update, Members):
        board.set_members(namespace, update.machines)
    elif isinstance(update, Heartbeats):
        board.receive_heartbeats(namespace, update.ages_s)
    elif hub_config.is_hub_name(update.machine) and update.machine != team.id:
        board.receive(update.machine, update.report, update.age_s)
    else:
        log.warning("refused outlines from %s: no other machine is called %s", peer, texts.safe(update.machine))
