"""Who is blocked by whom, in the live view and on the page.

Besides the running waits, a refused claim or edit counts for a few minutes, until its agent does something else.
"""

from __future__ import annotations

import time

from synapse_git.protocol.worktrees import RunningWait
from synapse_hub.history_services.overview.day import DayTimeline, Wait
from synapse_hub.history_services.overview.places import clock_ahead
from synapse_hub.service.checkout_memory import CheckoutMemory
from synapse_hub.service.waiters import Waiters
from synapse_hub.team.lease_cache import LeaseCache
from synapse_hub.writer import Hub

_AFTER_REFUSAL_S = 600.0


def current(
    hub: Hub, leases: LeaseCache, checkouts: CheckoutMemory, day: DayTimeline, waiters: Waiters
) -> list[RunningWait]:
    """List the running waits and the recent refusals. Drops the refusals that no longer count from ``day``."""
    now = hub.now()
    found = waiters.current()
    waiting = {wait.agent for wait in found}
    for (agent, task), wait in list(day.waits.items()):
        claim = hub.state.live(task, now) or leases.get(task, now)
        is_held = claim is not None and claim.owner == wait.owner
        # A wait replaces the refusal before it, so that a waiter which is killed leaves nothing behind.
        is_replaced = agent in waiting or waiters.may_have_waited_since(agent, wait.at)
        if not is_held or is_replaced or _has_moved_on(agent, wait, checkouts, now):
            del day.waits[agent, task]
            continue
        since = int(wait.at + clock_ahead(hub))
        found.append(RunningWait(agent=agent, holder=wait.owner, paths=wait.paths, since=since, worktree=wait.worktree))
    return found


def _has_moved_on(agent: str, wait: Wait, checkouts: CheckoutMemory, now: float) -> bool:
    if wait.at < now - _AFTER_REFUSAL_S:
        return True
    refused_at = wait.at + time.time() - now
    return bool(checkouts.activity(("", wait.worktree)).edited_since(agent, refused_at, made_until=refused_at))
