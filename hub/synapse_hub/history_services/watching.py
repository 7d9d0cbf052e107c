"""Have the worktrees recorded and compared in which somebody is at work.

This runs on the event loop and reads no directory: one that hangs would stop the hub for everybody.
"""

from __future__ import annotations

import asyncio
import os
import time

from synapse_git.base.repo_paths import from_wire, to_bytes
from synapse_hub.history_services.conflict_watch import ConflictWatch
from synapse_hub.service.checkout_memory import WatchState
from synapse_hub.service.scratch_worktrees import is_scratch
from synapse_hub.service.services import Services
from synapse_hub.service.worktrees import GUARD, in_use
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.watched_checkout import WatchedCheckout

# How often to look without any news, and how long to rest after each look, in seconds.
_IDLE_S = 1.0
_REST_S = 0.15
# Most news is a claim by a hook, whose answer should not wait for the interpreter lock.
_HOOK_S = 0.05
# How often to look without any news while all repositories sleep.
_ASLEEP_S = 5.0


async def keep_watching(services: Services, histories: Histories, conflicts: ConflictWatch) -> None:
    """Have every worktree watched that has the guard and somebody at work in it, until cancelled."""
    known = set[str]()
    looked_at = 0.0
    async for has_news in services.changes.subscribe(_IDLE_S):
        if not has_news and time.monotonic() < looked_at + _ASLEEP_S and histories.are_asleep():
            continue
        looked_at = time.monotonic()
        await asyncio.sleep(_HOOK_S)
        guarded = [entry for _, entry in sorted(services.hub.state.worktrees.items()) if GUARD in entry.layers]
        used = [entry for entry in guarded if in_use(services, entry)]
        roots = {entry.worktree: os.fsdecode(to_bytes(from_wire(entry.root))) for entry in used}
        for worktree in known - roots.keys():
            services.checkouts.set_watch_state(worktree, WatchState("off"))
        known = set(roots)
        histories.keep(roots)
        for worktree, root in roots.items():
            state = _state(histories.watching(root), histories.failures.get(root, ""), services.hub.now())
            services.checkouts.set_watch_state(worktree, state)
        # A team hears of unmerged work also after its writer has gone.
        in_teams = [entry for entry in guarded if services.team.edits(entry.namespace) and not is_scratch(entry)]
        conflicts.keep({entry.repository for entry in (*used, *in_teams)} - {""})
        await asyncio.sleep(_REST_S)


def _state(one: WatchedCheckout | None, failure: str, now: float) -> WatchState:
    if one is None or not (one.synced_at or one.problem):
        return WatchState("off", failure, failure, now)
    return WatchState("degraded" if one.problem else "live", one.problem, one.recorder.problem, now, one.lost_files)
