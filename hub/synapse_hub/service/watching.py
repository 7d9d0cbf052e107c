"""Have the worktrees recorded and compared in which somebody is at work.

This runs on the event loop and reads no directory: one that hangs would stop the hub for everybody.
"""

from __future__ import annotations

import asyncio
import os
import time

from synapse_git.base.repo_paths import from_wire, to_bytes
from synapse_hub.service.checkout_memory import WatchState
from synapse_hub.service.services import Services
from synapse_hub.service.worktrees import GUARD, in_use
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.supervisor import WatcherProcess, Worktrees
from synapse_hub.watch.watched_checkout import WatchedCheckout

# How often to look without any news, and how long to rest after each look, in seconds.
_IDLE_S = 1.0
_REST_S = 0.15
# Most news is a claim by a hook, whose answer should not wait for the interpreter lock.
_HOOK_S = 0.05
# How often to look without any news while all repositories sleep.
_ASLEEP_S = 5.0


async def keep_watching(services: Services, histories: Histories, watcher: WatcherProcess) -> None:
    """Have every worktree watched that has the guard and somebody at work in it, until cancelled."""
    known = set[str]()
    looked_at = 0.0
    async for has_news in services.changes.follow(_IDLE_S):
        if not has_news and time.monotonic() < looked_at + _ASLEEP_S and histories.are_asleep():
            continue
        looked_at = time.monotonic()
        while True:
            await asyncio.sleep(_HOOK_S)
            roots = {
                worktree: os.fsdecode(to_bytes(from_wire(entry.root)))
                for worktree, entry in sorted(services.hub.state.worktrees.items())
                if GUARD in entry.layers and in_use(services, entry)
            }
            for worktree in known - roots.keys():
                services.checkouts.say(worktree, WatchState("off"))
            known = set(roots)
            histories.keep(roots)
            wanted: Worktrees = {}
            for worktree, root in roots.items():
                one = histories.watching(root)
                services.checkouts.say(worktree, _state(one, histories.failures.get(root, ""), services.hub.now()))
                wanted[worktree] = services.hub.state.worktrees[worktree].root, one.version if one else 0
            await asyncio.to_thread(watcher.keep, wanted, conflicts_likely=_conflicts_likely(services, wanted))
            await asyncio.sleep(_REST_S)
            if not wanted or watcher.settled(wanted):
                break


def _conflicts_likely(services: Services, wanted: Worktrees) -> bool:
    """Not if each repository has one worktree in use, and that is on its main branch."""
    entries = [services.hub.state.worktrees[worktree] for worktree in wanted]
    branches = {services.checkouts.branches.get(entry.worktree, entry.branch) for entry in entries}
    return len({entry.repository for entry in entries}) < len(entries) or not branches <= {"main", "master"}


def _state(one: WatchedCheckout | None, failure: str, now: float) -> WatchState:
    if one is None or not (one.synced_at or one.problem):
        return WatchState("off", failure, failure, now)
    return WatchState("degraded" if one.problem else "live", one.problem, one.recorder.problem, now, one.lost_files)
