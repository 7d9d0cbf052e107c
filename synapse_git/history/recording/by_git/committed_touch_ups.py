"""Once a rename is committed, its touch-ups of other writers' lines must stay: HEAD has the new name."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from msgspec.structs import replace

from synapse_git.history.lines.line_touch_ups import TouchUp
from synapse_git.history.lines.writers import names
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.storage.store import FileSet, Store


def mark(store: Store, worktree: int, drafts: Sequence[Draft]) -> None:
    """Mark the touch-ups of each agent whose last lines have gone into HEAD with ``drafts``, which are stored."""
    rebased = (draft.reading for draft in drafts if not draft.changed)
    earlier = (reading.old for reading in rebased if reading.old and reading.old.base != reading.base_key)
    agents = {name for state in earlier for name in names(state.ownership.owners) if name}
    if not agents:
        return
    states = store.files(worktree, FileSet.NOT_IGNORED)
    agents -= {name for state in states.values() for name in names(state.ownership.owners)}
    for path, state in states.items():
        runs = state.ownership.runs or ()
        if agents and any(run.touch_up for run in runs):
            marked = tuple(replace(run, touch_up=_marked(run.touch_up, agents)) for run in runs)
            store.put_file(worktree, path, replace(state, ownership=replace(state.ownership, runs=marked)))


def _marked(touch_up: TouchUp | None, agents: Collection[str]) -> TouchUp | None:
    if touch_up is None:
        return None
    committed = touch_up.committed or all(name in agents for name in names(touch_up.by))
    return replace(touch_up, committed=committed, earlier=tuple(_marked(older, agents) for older in touch_up.earlier))
