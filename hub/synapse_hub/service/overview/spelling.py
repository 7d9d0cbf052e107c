"""Restore the spelling of paths in the overview, which the web page and ``status --watch`` show."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Mapping
from typing import Any

from synapse_git.repo.spelling import Spelling

_PATIENCE_S = 2.0


class ViewSpelling:
    """Belongs to the event loop. Disks are read in one thread at a time, so one that hangs delays a view only once."""

    def __init__(self) -> None:
        self._by_root: dict[str, Spelling] = {}
        self._running: asyncio.Future[dict[str, Any]] | None = None

    async def restore(self, view: dict[str, Any], roots: Mapping[str, str]) -> dict[str, Any]:
        """A copy of ``view`` with real spellings, or ``view`` if that takes too long. ``roots``: by worktree id."""
        if self._running and not self._running.done():
            return view
        self._running = asyncio.ensure_future(asyncio.to_thread(self._restore, view, roots))
        done, _ = await asyncio.wait([self._running], timeout=_PATIENCE_S)
        return done.pop().result() if done else view

    def _restore(self, view: dict[str, Any], roots: Mapping[str, str]) -> dict[str, Any]:
        self._by_root = {root: self._by_root[root] for root in roots.values() if root in self._by_root}
        restored = {}
        for part, items in view.items():
            restored[part] = [
                _restored(item, self._spelling(roots.get(item.get("worktree", ""), ""))) for item in items
            ]
        return restored

    def _spelling(self, root: str) -> Spelling:
        if root not in self._by_root:
            self._by_root[root] = Spelling.at(root, os.environ)
        return self._by_root[root]


def _restored(item: dict[str, Any], spelling: Spelling) -> dict[str, Any]:
    """A worktree, agent, wait, span or piece of news."""
    if not spelling.folds:
        return item
    changed: dict[str, Any] = {}
    if "paths" in item:
        changed["paths"] = spelling.all(item["paths"])
    if "text" in item and item["kind"] != "message":
        changed["text"] = spelling.notice(item["text"])
    for key in item.keys() & {"agents", "waits"}:
        changed[key] = [_restored(inner, spelling) for inner in item[key]]
    return item | changed
