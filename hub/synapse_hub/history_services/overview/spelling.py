"""Restore the spelling of paths in the overview, which the web page and ``status --watch`` show."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Mapping

from msgspec.structs import replace

from synapse_git.protocol.overview import OverviewData, OverviewRow
from synapse_git.repo.spelling import Spelling

_PATIENCE_S = 2.0


class ViewSpelling:
    """Belongs to the event loop. Disks are read in one thread at a time, so one that hangs delays a view only once."""

    def __init__(self) -> None:
        self._by_root: dict[str, Spelling] = {}
        self._running: asyncio.Future[OverviewData] | None = None

    async def restore(self, view: OverviewData, roots: Mapping[str, str]) -> OverviewData:
        """A copy of ``view`` with real spellings, or ``view`` if that takes too long. ``roots``: by worktree id."""
        if self._running and not self._running.done():
            return view
        self._by_root = {root: self._by_root[root] for root in roots.values() if root in self._by_root}
        if not self._may_fold(view, roots):
            return view
        self._running = asyncio.ensure_future(asyncio.to_thread(self._restore, view, roots))
        done, _ = await asyncio.wait([self._running], timeout=_PATIENCE_S)
        return done.pop().result() if done else view

    def _may_fold(self, view: OverviewData, roots: Mapping[str, str]) -> bool:
        """Does the view show a checkout that folds its paths, or that was not read yet?"""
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


def _restored(place: OverviewRow, spelling: Spelling) -> OverviewRow:
    if not spelling.folds:
        return place
    agents = []
    for agent in place.agents:
        waits = [replace(wait, paths=spelling.all(wait.paths)) for wait in agent.waits]
        tasks = [replace(task, paths=spelling.all(task.paths)) for task in agent.tasks]
        agents.append(replace(agent, paths=spelling.all(agent.paths), waits=waits, tasks=tasks))
    return replace(place, agents=agents)
