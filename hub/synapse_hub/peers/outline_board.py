"""Store the outlines of all machines in this hub's teams.

An "outline" lists the line ranges that a worktree or branch has changed and not yet merged. Machines exchange outlines
to predict conflicts. Each machine sends a `Report` to the team's owner, the hub that grants its claims, and the owner
relays the reports to all members. A "base" is a branch into which others will be merged.

Outlines are only advice, and are kept only in memory. No claim depends on them. Spec: INV-MH-2
"""

import logging
import time
from bisect import bisect_left
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Annotated

import msgspec

from synapse_git.base import texts
from synapse_git.protocol import outline
from synapse_git.protocol.outline import MAX_BASES, MAX_PER_MACHINE, BaseTip, Machine, Outline, OutlineId
from synapse_git.repo.branch_refs import RECENT_S
from synapse_hub import hub_config
from synapse_hub.peers.membership import Membership

_MAX_MACHINES = 1000
# A machine that has been silent for this long has missed a heartbeat.
_AWAY_S = 60.0

log = logging.getLogger("synapse_hub")


class Report(msgspec.Struct, frozen=True):
    """One machine's outlines in one team.

    Attributes:
        ids: the ids of all outlines that the machine has.
        outlines: the outlines that the receiver lacks. Each is decoded separately, so a bad one spoils no others.
        bases: the tips of the base branches, as the machine last saw them on the remote.
    """

    namespace: str
    ids: Annotated[tuple[OutlineId, ...], msgspec.Meta(max_length=MAX_PER_MACHINE)]
    outlines: Annotated[tuple[msgspec.Raw, ...], msgspec.Meta(max_length=MAX_PER_MACHINE)] = ()
    bases: Annotated[tuple[BaseTip, ...], msgspec.Meta(max_length=MAX_BASES)] = ()

    @classmethod
    def of(
        cls, namespace: str, every: Sequence[Outline], new: Sequence[Outline], bases: Sequence[BaseTip] = ()
    ) -> Report:
        """Make a report that lists the ids of the outlines in ``every``, and includes those in ``new`` in full."""
        encoded = tuple(msgspec.Raw(msgspec.json.encode(item)) for item in new)
        return cls(namespace, tuple(item.id for item in every), encoded, tuple(bases))


def changed_outlines(outlines: Sequence[Outline], sent: Sequence[Outline]) -> list[Outline]:
    """Select the ``outlines`` that are new or changed, compared with ``sent``."""
    by_id = {item.id: item for item in sent}
    return [item for item in outlines if by_id.get(item.id) != item]


def is_heartbeat(before: Machine | None, after: Machine) -> bool:
    """Return true if the report ``after`` only confirms ``before``.

    A report from a machine that has been away does not count as a heartbeat, even if its outlines are the same.
    """
    if before is None or after.heard_at > before.heard_at + _AWAY_S:
        return False
    return before.outlines == after.outlines and before.bases == after.bases


class OutlineBoard:
    """The latest outlines of each machine. Use it on the event loop only, except for `machines`.

    Attributes:
        version: a counter that grows with each change.
        expiries: a counter that grows whenever a machine is dropped because it has stopped reporting.
    """

    def __init__(self, team: Membership) -> None:
        self.version = 0
        self.expiries = 0
        self._team = team
        self._machines: dict[str, tuple[Machine, ...]] = {}
        # This machine's outlines and bases, by namespace and then by repository.
        self._own: dict[str, dict[str, tuple[Sequence[Outline], Sequence[BaseTip]]]] = {}
        # By namespace: the team's machines, as its owner has listed them.
        self._listed: dict[str, Collection[str]] = {}
        self._subscribers: list[Callable[[], None]] = []

    def subscribe(self, on_change: Callable[[], None]) -> None:
        """Call ``on_change`` after each change, except for heartbeats."""
        self._subscribers.append(on_change)

    def machines(self, namespace: str) -> tuple[Machine, ...]:
        """Return the team's other machines, sorted by name. The result is the same object until one of them reports."""
        return self._machines.get(namespace, ())

    def silent(self, namespace: str) -> list[str]:
        """List the team's other machines that have not reported since this hub started, or for two weeks."""
        entry = self._team.settings.namespaces.get(namespace)
        # A team that has not chosen an `edits` setting exchanges no outlines.
        if entry is None or not entry.edits:
            return []
        # Only the owner has the members in its hub.toml. A member relies on the list that the owner has sent.
        names = entry.members if entry.owner == self._team.id else (entry.owner, *self._listed.get(namespace, ()))
        return sorted({*names} - {self._team.id, *(machine.name for machine in self.machines(namespace))})

    def set_members(self, namespace: str, names: Collection[str]) -> None:
        """Store the owner's list of the team's machines, and drop the outlines of machines that are not in it."""
        self._listed[namespace] = [name for name in names if hub_config.is_hub_name(name)]
        self.keep_only(namespace, names)

    def own(self, namespace: str) -> tuple[Outline, ...]:
        """Return this machine's newest outlines, from all its clones."""
        by_id = {item.id: item for outlines, _ in self._own.get(namespace, {}).values() for item in outlines}
        return tuple(sorted(by_id.values(), key=lambda item: -item.changed_at)[:MAX_PER_MACHINE])

    def own_bases(self, namespace: str) -> tuple[BaseTip, ...]:
        """Return the newest tip of each base branch, from all this machine's clones."""
        tips = [*bases for _, bases in self._own.get(namespace, {}).values()]
        newest = {tip.name: tip for tip in sorted(tips, key=lambda tip: tip.committed_at)}
        return tuple(newest.values())[-MAX_BASES:]

    def set_own(self, repository: str, namespace: str, outlines: Sequence[Outline], bases: Sequence[BaseTip]) -> None:
        """Replace the outlines of one of this machine's clones. ``namespace`` is '' if the clone is in no team."""
        for by_repository in self._own.values():
            by_repository.pop(repository, None)
        if namespace:
            self._own.setdefault(namespace, {})[repository] = outlines, bases
        self.version += 1
        self._announce()

    def receive(self, machine: str, report: Report, age_s: float = 0.0) -> list[str]:
        """Store the report that ``machine`` made ``age_s`` seconds ago.

        Return the reported ids whose outlines are missing or were refused.
        """
        machines = [*self.machines(report.namespace)]
        position = bisect_left(machines, machine, key=lambda known: known.name)
        before = None
        if position < len(machines) and machines[position].name == machine:
            before = machines.pop(position)
        if len(machines) >= _MAX_MACHINES:
            return [*report.ids]
        by_id = _with_reported(machine, before.outlines if before else (), report)
        outlines = tuple(by_id[name] for name in dict.fromkeys(report.ids) if name in by_id)
        after = Machine(machine, report.namespace, time.time() - age_s, outlines, report.bases)
        machines.insert(position, after)
        self._store(report.namespace, machines)
        if not is_heartbeat(before, after):
            self._announce()
        return [name for name in report.ids if name not in by_id]

    def receive_heartbeats(self, namespace: str, ages_s: Mapping[str, float]) -> None:
        """Store how long ago each of these machines last reported."""
        now, machines = time.time(), [*self.machines(namespace)]
        for position, machine in enumerate(machines):
            if machine.name in ages_s:
                machines[position] = msgspec.structs.replace(machine, heard_at=now - ages_s[machine.name])
        self._store(namespace, machines)

    def keep_only(self, namespace: str, names: Collection[str]) -> None:
        """Drop the machines that are not among ``names``, and those that have been silent for two weeks."""
        before, wanted, oldest = self.machines(namespace), set(names), time.time() - RECENT_S
        recent = [machine for machine in before if machine.heard_at > oldest]
        self.expiries += len(before) - len(recent)
        kept = [machine for machine in recent if machine.name in wanted]
        if len(kept) < len(before):
            self._store(namespace, kept)
            self._announce()

    def drop_relayed_by(self, owner: str) -> None:
        """Drop the outlines from an owner that has removed this hub, since no updates will come."""
        for namespace, entry in self._team.settings.namespaces.items():
            if entry.owner == owner:
                self.keep_only(namespace, ())

    def prune(self) -> None:
        """Drop the machines that have been silent for two weeks, or that hub.toml no longer has in a team."""
        for namespace, machines in list(self._machines.items()):
            entry = self._team.settings.namespaces.get(namespace)
            if entry is None:
                self.keep_only(namespace, ())
            elif entry.owner == self._team.id:
                self.keep_only(namespace, entry.members)
            else:  # only the owner knows the members, so drop only the silent machines
                self.keep_only(namespace, {machine.name for machine in machines})

    def _store(self, namespace: str, machines: Sequence[Machine]) -> None:
        self._machines[namespace] = tuple(machines)
        self.version += 1

    def _announce(self) -> None:
        for on_change in self._subscribers:
            on_change()


def _with_reported(machine: str, known: Sequence[Outline], report: Report) -> dict[str, Outline]:
    """Add a report's valid outlines to the ``known`` ones, and return all by their ids."""
    by_id = {item.id: item for item in known}
    for raw in report.outlines:
        try:
            decoded = outline.decode(raw)
        except ValueError as error:
            log.warning("refused an outline of %s: %s", machine, texts.safe(error))
            continue
        # Conflict checks are cached by an outline's object identity, so keep the known object if the new one is equal.
        if decoded != by_id.get(decoded.id):
            by_id[decoded.id] = decoded
    return by_id
