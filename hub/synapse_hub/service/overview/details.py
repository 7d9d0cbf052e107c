"""What the overview reads from disk: the agents' tasks and questions, and each checkout's work and losses."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from typing import Any

from synapse_git.agents import agent_names, agent_states, pending_calls
from synapse_git.agents.agent_states import AgentStates
from synapse_git.agents.pending_calls import PendingCall
from synapse_git.base import repo_paths
from synapse_git.base.errors import SynapseError
from synapse_git.changes import work_summary
from synapse_git.changes.work_summary import Summary
from synapse_git.history import location, losses
from synapse_git.history.store import Store
from synapse_git.history.writers import YOU
from synapse_hub.core.events import WorktreeRegistered
from synapse_hub.service.overview.news import shown_paths

_MAX_LOSSES = 20


@dataclass(frozen=True)
class CheckoutDetails:
    """``work``: by writer. ``losses``: documents, newest first. ``problem``: why the history cannot be read."""

    work: Mapping[str, Summary] = field(default_factory=dict)
    losses: tuple[dict[str, Any], ...] = ()
    asking: tuple[PendingCall, ...] = ()
    problem: str = ""
    gone: bool = False

    @property
    def matters(self) -> bool:
        """Is there something to show even if nobody is at work there?"""
        return bool(self.losses or self.asking or self.work.keys() - {YOU})


@dataclass(frozen=True)
class Details:
    """``checkouts``: by worktree id. ``person``: the name under which the person claims."""

    checkouts: Mapping[str, CheckoutDetails] = field(default_factory=dict)
    agents: AgentStates = field(default_factory=AgentStates)
    person: str = ""

    def of(self, worktree: str) -> CheckoutDetails:
        return self.checkouts.get(worktree) or CheckoutDetails()


class DetailReader:
    """Blocks on disks, so call it in a thread; `read` in one at a time."""

    def __init__(self, env: Mapping[str, str]) -> None:
        self._env = env
        # By root: what was read from the history, and the state of the history's files then.
        self._cache: dict[str, tuple[object, CheckoutDetails]] = {}

    def read(self, entries: Iterable[WorktreeRegistered]) -> Details:
        entries = list(entries)
        roots = {entry.worktree: _root(entry) for entry in entries}
        self._cache = {root: self._cache[root] for root in roots.values() if root in self._cache}
        calls = pending_calls.awaited(self._env)
        found = {}
        for entry in entries:
            root = roots[entry.worktree]
            asking = tuple(call for call in calls if call.worktree(roots.values()) == root)
            found[entry.worktree] = replace(self._checkout(entry, root), asking=asking)
        return Details(found, agent_states.read(self._env), agent_names.person(self._env))

    def patch(self, entry: WorktreeRegistered, writer: str) -> bytes:
        """A writer's uncommitted changes, without ignored and hidden files. Raises: SynapseError."""
        folder = location.folder(self._env, entry.repository)
        if not location.exists(folder):
            return b""
        with closing(Store(folder)) as store:
            return work_summary.patch(store, _root(entry), writer)

    def _checkout(self, entry: WorktreeRegistered, root: str) -> CheckoutDetails:
        if not os.path.lexists(f"{root}/.git"):
            return CheckoutDetails(gone=True)
        folder = location.folder(self._env, entry.repository)
        if not entry.repository or not location.exists(folder):
            return CheckoutDetails()
        stamp = _stamp(folder)
        if root not in self._cache or self._cache[root][0] != stamp:
            self._cache[root] = stamp, _from_history(folder, root)
        return self._cache[root][1]


def _from_history(folder: str, root: str) -> CheckoutDetails:
    try:
        with closing(Store(folder)) as store:
            lost = [_loss(one) for one in losses.recent(store) if one.root == root]
            return CheckoutDetails(work_summary.by_writer(store, root), tuple(lost[:_MAX_LOSSES]))
    except (SynapseError, OSError) as error:
        return CheckoutDetails(problem=str(error))


def _loss(loss: losses.Loss) -> dict[str, Any]:
    return {
        "at": int(loss.at),
        "by": loss.writer.name,
        "of": [name or YOU for name in loss.victims],
        "paths": shown_paths(loss.paths),
        "total": len(loss.paths),
        "fix": loss.way_back(),
    }


def _stamp(folder: str) -> list[tuple[int, int]]:
    """Changes with every write to the history."""
    found = []
    for suffix in ("", "-wal"):
        with suppress(OSError):
            status = os.stat(f"{folder}/{location.DATABASE}{suffix}")
            found.append((status.st_mtime_ns, status.st_size))
    return found


def _root(entry: WorktreeRegistered) -> str:
    return os.path.realpath(os.fsdecode(repo_paths.to_bytes(repo_paths.from_wire(entry.root))))
