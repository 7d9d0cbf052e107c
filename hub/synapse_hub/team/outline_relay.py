"""The owner relays all machines' outlines in its feed. This writes and reads that part of the feed."""

from __future__ import annotations

import logging
import time
from collections.abc import Iterator
from typing import Annotated

import msgspec

from synapse_git.base import texts
from synapse_git.merging.outlines.outline import Machine
from synapse_hub import hub_config
from synapse_hub.team.membership import Membership
from synapse_hub.team.outline_board import OutlineBoard, Report, not_among

_OWN_HEARTBEAT_S = 10.0

log = logging.getLogger("synapse_hub")


class Members(msgspec.Struct, frozen=True, tag="members"):
    """All machines of a team. The outlines of any other are dropped.

    A member keeps those of a machine that is merely away: an owner that has restarted no longer has them.
    """

    namespace: str
    machines: tuple[str, ...]


class Relayed(msgspec.Struct, frozen=True, tag="report"):
    machine: str
    age_s: Annotated[float, msgspec.Meta(ge=0, le=1e9)]
    report: Report


class OutlineRelay:
    """For one connection to a member. It remembers what that has been sent."""

    def __init__(self, board: OutlineBoard, team: Membership) -> None:
        self._board = board
        self._team = team
        self._members: dict[str, tuple[str, ...]] = {}
        self._sent: dict[tuple[str, str], Machine] = {}

    def updates(self, peer: str, namespace: str) -> Iterator[msgspec.Raw]:
        """What has changed since the last call, in a team that this hub owns."""
        entry = self._team.settings.namespaces.get(namespace)
        if entry is None or not entry.edits:
            return
        if self._members.get(namespace) != entry.members:
            self._members[namespace] = entry.members
            self._sent.clear()  # a machine that has left may come back under its name
            yield _encoded(Members(namespace, (entry.owner, *entry.members)))
        for machine in (self._own(namespace), *self._board.machines(namespace)):
            sent = self._sent.get((namespace, machine.name))
            if machine is sent or machine.name == peer:
                continue
            self._sent[namespace, machine.name] = machine
            new = not_among(machine.outlines, sent.outlines if sent else ())
            report = Report.of(namespace, machine.outlines, new, machine.bases)
            yield _encoded(Relayed(machine.name, max(time.time() - machine.heard_at, 0.0), report))

    def _own(self, namespace: str) -> Machine:
        sent, outlines, now = self._sent.get((namespace, self._team.id)), self._board.own(namespace), time.time()
        bases = self._board.own_bases(namespace)
        if sent and (sent.outlines, sent.bases) == (outlines, bases) and abs(now - sent.heard_at) < _OWN_HEARTBEAT_S:
            return sent
        return Machine(self._team.id, namespace, now, outlines, bases)


def receive(board: OutlineBoard, team: Membership, peer: str, raw: msgspec.Raw) -> None:
    """Apply an update from the feed of ``peer``. A bad one is logged, and does not end the feed."""
    try:
        update: Members | Relayed = msgspec.json.decode(raw, type=Members | Relayed)
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        log.warning("refused outlines from %s: %s", peer, texts.said(error))
        return
    namespace = update.namespace if isinstance(update, Members) else update.report.namespace
    entry = team.settings.namespaces.get(namespace)
    if entry is None or entry.owner != peer:
        return
    if isinstance(update, Members):
        board.set_members(namespace, update.machines)
    elif hub_config.names_a_hub(update.machine) and update.machine != team.id:
        board.receive(update.machine, update.report, update.age_s)
    else:
        log.warning("refused outlines from %s: no other machine is called %s", peer, texts.said(update.machine))


def _encoded(update: Members | Relayed) -> msgspec.Raw:
    return msgspec.Raw(msgspec.json.encode(update))
