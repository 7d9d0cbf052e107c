"""Work out which agent is blocked by which, for the live view and the web page.

An agent is blocked while it waits for another agent's claim. After a refused claim or edit, it also counts as blocked
for a few minutes, or until it does something else.
"""

import time

from synapse_git.protocol.worktrees import RunningWait
from synapse_hub.history_services.overview.day import DayTimeline, Wait
from synapse_hub.history_services.overview.places import clock_ahead
from synapse_hub.service.checkout_memory import CheckoutMemory
from synapse_hub.service.services import Services
from synapse_hub.service.worktrees import is_held_by

_AFTER_REFUSAL_S = 600.0


def current(services: Services, day: DayTimeline) -> list[RunningWait]:
    """List the running waits and the recent refusals. Remove from ``day`` the refusals that no longer count."""
    now, waiters = services.hub.now(), services.waiters
    blocked = waiters.current()
    waiting_agents = {wait.agent for wait in blocked}
    for (agent, task), refusal in list(day.waits.items()):
        is_held = is_held_by(services, task, refusal.holder, now)
        # If the agent started to wait after the refusal, the wait replaces the refusal. Otherwise the old refusal would
        # show up again when the waiting process is killed.
        is_replaced = agent in waiting_agents or waiters.may_have_waited_since(agent, refusal.at)
        if not is_held or is_replaced or _has_moved_on(agent, refusal, services.checkouts, now):
            del day.waits[agent, task]
            continue
        since = int(refusal.at + clock_ahead(services.hub))
        blocked.append(
            RunningWait(agent=agent, holder=refusal.holder, paths=refusal.paths, since=since, worktree=refusal.worktree)
        )
    return blocked


def _has_moved_on(agent: str, refusal: Wait, checkouts: CheckoutMemory, now: float) -> bool:
    """Return true if the refusal is too old to count, or the agent has edited a file in that worktree since."""
    if refusal.at < now - _AFTER_REFUSAL_S:
        return True
    # Convert from the hub's lease clock to the wall clock.
    refused_at = refusal.at + time.time() - now
    return bool(checkouts.activity(("", refusal.worktree)).edited_since(agent, refused_at, made_until=refused_at))
