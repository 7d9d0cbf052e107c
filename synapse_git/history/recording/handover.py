"""Give one agent's recorded work to another, such as a finished subagent's to its session."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable

from msgspec.structs import replace

from synapse_git.history.lines.line_owners import Undone
from synapse_git.history.lines.writers import names
from synapse_git.history.recording import relabel
from synapse_git.history.recording.relabel import Relabel
from synapse_git.history.storage.store import Store, Stored


def agents_with_work(store: Store, worktree: int) -> set[str]:
    """The agents that have uncommitted work in the worktree."""
    states = store.files(worktree).values()
    return {name for state in states for name in names(state.ownership.owners) if name}


def files(store: Store, worktree: int, change: Relabel) -> None:
    """Relabel all uncommitted work in the worktree."""
    with store.transaction():
        states = store.files(worktree).items()
        paths = [path for path, state in states if any(change(one) != one for one in state.ownership.owners)]
        relabel.files(store, worktree, paths, change)


def stashed_lines(store: Store, entries: Iterable[Stored], change: Relabel) -> None:
    """Relabel the lines that ``entries`` put aside, so that they come back to their new owner."""

    def hunks(some: Iterable[Undone]) -> tuple[Undone, ...]:
        return tuple(replace(hunk, owners=frozenset(map(change, hunk.owners))) for hunk in some)

    with store.transaction():
        for one in entries:
            entry = replace(one.entry, stashed=hunks(one.entry.stashed))
            if entry != one.entry:
                store.put_entry(one.worktree, one.path, entry, replaces=one.id)
                store.set_status([one.id], one.status)


def rename_author(store: Store, kinds: Collection[str], old: Collection[str], new: str) -> None:
    """What one of the agents ``old`` has made is now that of ``new``, in the same session."""
    with store.transaction():
        for agent in old:
            for kind, key, raw in store.facts_of_author(agent):
                if kind in kinds:
                    store.put_fact(kind, key, json.dumps({**json.loads(raw), "agent": new}).encode())
