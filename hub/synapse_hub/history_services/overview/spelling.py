"""Restore the upper and lower case of paths in the overview (the web page and ``status --watch``).

With ``core.ignorecase``, the hub stores paths "folded" to lower case. The user should see README.md and not readme.md,
so the real spelling is looked up in the checkout.
"""

import asyncio
import os
from collections.abc import Iterable, Mapping

from msgspec.structs import replace

from synapse_git.protocol.overview import OverviewData, OverviewRow
from synapse_git.protocol.worktrees import RunningWait
from synapse_git.repo.spelling import Spelling
from synapse_hub.history_services.overview.details import Location

_TIMEOUT_S = 2.0


class ViewSpelling:
    """Restores the spelling of paths in views. Use it only on the event loop.

    Only one thread at a time reads the disks. If a disk hangs, one view is delayed. Later views are returned unchanged
    until that thread ends.
    """

    def __init__(self) -> None:
        self._by_root: dict[str, Spelling] = {}
        self._running: asyncio.Future[OverviewData] | None = None

    async def restore(self, view: OverviewData, roots: Mapping[str, str]) -> OverviewData:
        """Return a copy of ``view`` with the real spellings, or ``view`` itself if that takes too long.

        ``roots`` maps each worktree id to its root directory.
        """
        if self._running and not self._running.done():
            return view
        self._by_root = {root: self._by_root[root] for root in roots.values() if root in self._by_root}
        if not self._may_fold(view, roots):
            return view
        self._running = asyncio.ensure_future(asyncio.to_thread(self._restore, view, roots))
        done, _ = await asyncio.wait([self._running], timeout=_TIMEOUT_S)
        return done.pop().result() if done else view

    def _may_fold(self, view: OverviewData, roots: Mapping[str, str]) -> bool:
        """Return true if the view shows a checkout that folds its paths, or that has not been examined yet."""
        shown = {place.worktree for place in view.worktrees}
        shown.update(span.worktree for span in view.spans)
        shown.update(event.worktree for event in view.news if event.kind != "message")
        for worktree in shown.intersection(roots):
            spelling = self._by_root.get(roots[worktree])
            if spelling is None or spelling.folds:
                return True
        return False

    def _restore(self, view: OverviewData, roots: Mapping[str, str]) -> OverviewData:
        def spelling(worktree: str) -> Spelling:
            return self._spelling(roots.get(worktree, ""))

        news = []
        for event in view.news:
            if event.kind == "message":
                news.append(event)
            else:
                news.append(replace(event, text=spelling(event.worktree).notice(event.text)))
        return replace(
            view,
            worktrees=[_restored(place, spelling(place.worktree)) for place in view.worktrees],
            spans=[replace(span, paths=spelling(span.worktree).all(span.paths)) for span in view.spans],
            news=news,
        )

    def _spelling(self, root: str) -> Spelling:
        if root not in self._by_root:
            self._by_root[root] = Spelling.at(root, os.environ)
        return self._by_root[root]


def spelled_waits(waits: Iterable[RunningWait], locations: Mapping[str, Location]) -> list[RunningWait]:
    """Return ``waits`` with the real spelling of the paths in the worktrees of ``locations``. This blocks."""
    spelled = []
    for wait in waits:
        root = locations[wait.worktree].root if wait.worktree in locations else ""
        spelled.append(replace(wait, paths=Spelling.at(root, os.environ).all(wait.paths)))
    return spelled


def _restored(row: OverviewRow, spelling: Spelling) -> OverviewRow:
    if not spelling.folds:
        return row
    agents = []
    for agent in row.agents:
        waits = [replace(wait, paths=spelling.all(wait.paths)) for wait in agent.waits]
        tasks = [replace(task, paths=spelling.all(task.paths)) for task in agent.tasks]
        agents.append(replace(agent, paths=spelling.all(agent.paths), waits=waits, tasks=tasks))
    return replace(row, agents=agents)
