"""End automatic claims that protect nothing: the edit was declined or failed, or the work is gone."""

from __future__ import annotations

import os
from collections.abc import Mapping

from synapse_git.base.bounded import trim
from synapse_git.base.constants import AUTOMATIC
from synapse_git.repo import guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts import changed_paths
from synapse_hub.checkouts.changed_paths import Paths
from synapse_hub.core.claim import Claim, comparable
from synapse_hub.core.commands import EndFinished
from synapse_hub.guard.claims.guarded_checkouts import guarded
from synapse_hub.guard.claims.judge import Judge
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.guard.work.work_owners import WorkOwners

_MAX_AGENTS = 1000

_Stamp = tuple[int, ...]


class UnusedClaims:
    """Methods may raise `CheckoutError`."""

    def __init__(self, judge: Judge, work: WorkOwners) -> None:
        self._judge = judge
        self._hub = judge.services.hub
        self._work = work
        # By agent: the absolute paths of its announced edits that it had not claimed before, each with its stamp.
        self._announced: dict[str, dict[str, _Stamp]] = {}

    def announce(self, agent: str, home: Checkout | None, event: AgentEvent) -> None:
        """Call it before the edit is checked, which claims its files."""
        for path in event.edited_paths:
            for here, inner in guarded(self._judge, [path], home):
                held = Paths([one for claim in self._automatic(agent, here) for one in claim.scope()])
                if not any(map(held.touch, comparable(here.tree(), inner))):
                    self._announced.setdefault(agent, {})[path] = _stamp(path)
        trim(self._announced, _MAX_AGENTS)

    def edit_ended(self, agent: str, home: Checkout | None, event: AgentEvent) -> None:
        announced = self._announced.get(agent, {})
        paths = {path: announced.pop(path) for path in event.edited_paths if path in announced}
        if event.failed:
            self._end_unchanged(agent, home, paths)

    def edits_abandoned(self, agent: str, home: Checkout | None) -> None:
        self._end_unchanged(agent, home, self._announced.pop(agent, {}))

    def end_finished(self, agent: str, here: Checkout) -> None:
        """The agent's turn is over, or it has thrown work away. A policy may keep claims beyond the commit."""
        claims = self._automatic(agent, here)
        if claims and guard_settings.read(here).policy.release_on(AUTOMATIC) == "commit":
            dirty = Paths(changed_paths.in_tree([*self._work.unfinished(here)], here))
            for claim in claims:
                if clean := tuple(path for path in claim.scope() if not dirty.touch(path)):
                    self._hub.transact(EndFinished(task=claim.key, paths=clean))

    def _end_unchanged(self, agent: str, home: Checkout | None, stamps: Mapping[str, _Stamp]) -> None:
        """A file that has changed keeps its claim: the edit may have run, and only its last hook was lost."""
        paths = [path for path, stamp in stamps.items() if _stamp(path) == stamp]
        for here, inner in guarded(self._judge, paths, home):
            unused = comparable(here.tree(), inner)
            for claim in self._automatic(agent, here):
                if ending := tuple(path for path in claim.scope() if path in unused):
                    self._hub.transact(EndFinished(task=claim.key, paths=ending))

    def _automatic(self, agent: str, here: Checkout) -> list[Claim]:
        claims = self._hub.claims_in(here.tree())
        return [claim for claim in claims if claim.owner == agent and claim.task_id.startswith(AUTOMATIC)]


def _stamp(path: str) -> _Stamp:
    try:
        found = os.stat(path)
    except OSError:
        return ()
    return found.st_ino, found.st_size, found.st_ctime_ns
