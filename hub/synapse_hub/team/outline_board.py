"""The outlines of all machines in this hub's teams.

They are advice, and soft state: nothing here is journalled, and no claim depends on it. Spec: INV-MH-2
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Collection, Sequence
from itertools import chain
from typing import Annotated

import msgspec

from synapse_git.base import texts
from synapse_git.merging.outlines import outline
from synapse_git.merging.outlines.outline import MAX_BASES, MAX_PER_MACHINE, BaseTip, Machine, Outline, OutlineId
from synapse_git.repo.branch_refs import RECENT_S
from synapse_hub import hub_config
from synapse_hub.team.membership import Membership

_MAX_MACHINES = 1000

log = logging.getLogger("synapse_hub")


class Report(msgspec.Struct, frozen=True):
    """One machine's outlines in one team. ``ids``: all that it has. ``outlines``: those that the receiver lacks.

    Each outline is decoded by itself, so that a bad one does not take the others with it.
    """

    namespace: str
    ids: Annotated[tuple[OutlineId, ...], msgspec.Meta(max_length=MAX_PER_MACHINE)]
    outlines: Annotated[tuple[msgspec.Raw, ...], msgspec.Meta(max_length=MAX_PER_MACHINE)] = ()
    bases: Annotated[tuple[BaseTip, ...], msgspec.Meta(max_length=MAX_BASES)] = ()

    @classmethod
    def of(
        cls, namespace: str, every: Sequence[Outline], new: Sequence[Outline], bases: Sequence[BaseTip] = ()
    ) -> Report:
        encoded = tuple(msgspec.Raw(msgspec.json.encode(item)) for item in new)
        return cls(namespace, tuple(item.id for item in every), encoded, tuple(bases))


def not_among(outlines: Sequence[Outline], sent: Sequence[Outline]) -> list[Outline]:
    """Those of ``outlines`` that are new or changed."""
    by_id = {item.id: item for item in sent}
    return [item for item in outlines if by_id.get(item.id) != item]


class OutlineBoard:
    """Belongs to the event loop, but any thread may call `machines`."""

    def __init__(self, team: Membership) -> None:
        self._team = team
        self._machines: dict[str, tuple[Machine, ...]] = {}
        self._own: dict[str, dict[str, Sequence[Outline]]] = {}
        self._own_bases: dict[str, dict[str, Sequence[BaseTip]]] = {}
        self._listed: dict[str, Collection[str]] = {}
        self._subscribers: list[Callable[[], None]] = []

    def subscribe(self, on_change: Callable[[], None]) -> None:
        self._subscribers.append(on_change)

    def machines(self, namespace: str) -> tuple[Machine, ...]:
        """The other machines of a team, by name. It is the same tuple until one of them reports."""
        return self._machines.get(namespace, ())

    def silent(self, namespace: str) -> list[str]:
        """The other machines of a team that have not reported since this hub started, or for two weeks."""
        entry = self._team.settings.namespaces.get(namespace)
        if entry is None or not entry.edits:
            return []
        # Only the owner knows the members, and lists them in its feed.
        names = entry.members if entry.owner == self._team.id else (entry.owner, *self._listed.get(namespace, ()))
        return sorted({*names} - {self._team.id, *(machine.name for machine in self.machines(namespace))})

    def set_members(self, namespace: str, names: Collection[str]) -> None:
        """The owner has listed the team's machines."""
        self._listed[namespace] = [name for name in names if hub_config.names_a_hub(name)]
        self.keep_only(namespace, names)

    def own(self, namespace: str) -> tuple[Outline, ...]:
        """This machine's newest outlines, from all its clones."""
        by_id = {item.id: item for outlines in self._own.get(namespace, {}).values() for item in outlines}
        return tuple(sorted(by_id.values(), key=lambda item: -item.changed_at)[:MAX_PER_MACHINE])

    def own_bases(self, namespace: str) -> tuple[BaseTip, ...]:
        """The newest tip of each base, from all this machine's clones."""
        tips = chain.from_iterable(self._own_bases.get(namespace, {}).values())
        newest = {tip.name: tip for tip in sorted(tips, key=lambda tip: tip.committed_at)}
        return tuple(newest.values())[-MAX_BASES:]

    def set_own(self, repository: str, namespace: str, outlines: Sequence[Outline], bases: Sequence[BaseTip]) -> None:
        """Replace the outlines of one of this machine's clones. ``namespace``: '' if it is in no team."""
        for by_repository in self._own.values():
            by_repository.pop(repository, None)
        for tips in self._own_bases.values():
            tips.pop(repository, None)
        if namespace:
            self._own.setdefault(namespace, {})[repository] = outlines
            self._own_bases.setdefault(namespace, {})[repository] = bases
        self._announce()

    def receive(self, machine: str, report: Report, age_s: float = 0.0) -> list[str]:
        """Store what ``machine`` reported ``age_s`` ago. Returns the ids whose outlines are missing or were refused."""
        machines = {known.name: known for known in self.machines(report.namespace)}
        if machine not in machines and len(machines) >= _MAX_MACHINES:
            return [*report.ids]
        by_id = {item.id: item for item in machines[machine].outlines} if machine in machines else {}
        for raw in report.outlines:
            try:
                decoded = outline.decode(raw)
            except ValueError as error:
                log.warning("refused an outline of %s: %s", machine, texts.said(error))
            else:
                by_id[decoded.id] = decoded
        outlines = tuple(by_id[name] for name in dict.fromkeys(report.ids) if name in by_id)
        machines[machine] = Machine(machine, report.namespace, time.time() - age_s, outlines, report.bases)
        self._machines[report.namespace] = tuple(machines[name] for name in sorted(machines))
        self._announce()
        return [name for name in report.ids if name not in by_id]

    def keep_only(self, namespace: str, names: Collection[str]) -> None:
        """Drop the machines that are not among ``names``, and those that have been silent for two weeks."""
        before, oldest = self.machines(namespace), time.time() - RECENT_S
        kept = tuple(machine for machine in before if machine.name in names and machine.heard_at > oldest)
        if len(kept) < len(before):
            self._machines[namespace] = kept
            self._announce()

    def drop_relayed_by(self, owner: str) -> None:
        """That owner has removed this hub, so nobody will tell it when those outlines end."""
        for namespace, entry in self._team.settings.namespaces.items():
            if entry.owner == owner:
                self.keep_only(namespace, ())

    def prune(self) -> None:
        """Drop what has expired, and what a change of hub.toml has ended."""
        for namespace, machines in list(self._machines.items()):
            entry = self._team.settings.namespaces.get(namespace)
            if entry is None:
                self.keep_only(namespace, ())
            elif entry.owner == self._team.id:
                self.keep_only(namespace, entry.members)
            else:  # only the owner knows the members
                self.keep_only(namespace, {machine.name for machine in machines})

    def _announce(self) -> None:
        for on_change in self._subscribers:
            on_change()
