"""Keep recording, and predicting conflicts for, the worktrees in which somebody is working.

This code runs on the event loop, so it must not read any directory. A disk that hangs would stop the hub for everybody.
"""

import asyncio
import time

from synapse_git.base import os_paths
from synapse_hub.history_services.conflict_watch import ConflictWatch
from synapse_hub.service.checkout_memory import WatchState
from synapse_hub.service.scratch_worktrees import is_scratch
from synapse_hub.service.services import Services
from synapse_hub.service.worktrees import GUARD, in_use
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.watched_checkout import WatchedCheckout

# How often to check the worktrees when the hub's state has not changed, and how long to rest after each check.
_IDLE_S = 1.0
_REST_S = 0.15
# How long to wait before a check. Most changes of state are claims by a hook, and the answer to that hook should not
# have to wait for the GIL.
_HOOK_S = 0.05
# Replaces `_IDLE_S` while nothing is happening in any repository.
_ASLEEP_S = 5.0


async def keep_watching(services: Services, histories: Histories, conflicts: ConflictWatch) -> None:
    """Until cancelled, watch every worktree that has the guard installed and in which somebody is working."""
    previously_used = set[str]()
    checked_at = 0.0
    async for has_changed in services.changes.subscribe(_IDLE_S):
        if not has_changed and time.monotonic() < checked_at + _ASLEEP_S and histories.are_asleep():
            continue
        checked_at = time.monotonic()
        await asyncio.sleep(_HOOK_S)
        used = watch_used_worktrees(services, histories, conflicts)
        for worktree in previously_used - used:
            services.checkouts.set_watch_state(worktree, WatchState("off"))
        previously_used = used
        await asyncio.sleep(_REST_S)


def watch_used_worktrees(services: Services, histories: Histories, conflicts: ConflictWatch) -> set[str]:
    """Start or keep watching the guarded worktrees that are in use, without blocking. Return their ids."""
    guarded = [entry for _, entry in sorted(services.hub.state.worktrees.items()) if GUARD in entry.layers]
    used = [entry for entry in guarded if in_use(services, entry)]
    roots = {entry.worktree: os_paths.from_wire(entry.root) for entry in used}
    histories.keep(roots)
    for worktree, root in roots.items():
        state = _state(histories.watching(root), histories.failures.get(root, ""), services.hub.now())
        services.checkouts.set_watch_state(worktree, state)
    # Also include the team's repositories that are not in use. The team should still see unmerged changes after
    # their author has left. Only a team that has chosen an `edits` setting shares them.
    in_teams = [entry for entry in guarded if services.team.edits(entry.namespace) and not is_scratch(entry)]
    conflicts.keep({entry.repository for entry in (*used, *in_teams)} - {""})
    return set(roots)


def _state(watched: WatchedCheckout | None, failure: str, now: float) -> WatchState:
    if watched is None or not (watched.synced_at or watched.problem):
        return WatchState("off", failure, failure, now)
    return WatchState(
        "degraded" if watched.problem else "live", watched.problem, watched.recorder.problem, now, watched.lost_files
    )
