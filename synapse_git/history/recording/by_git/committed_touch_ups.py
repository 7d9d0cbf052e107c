"""Once a rename is committed, its touch-ups of other writers' lines must stay: HEAD has the new name."""

from __future__ import annotations

import posixpath
from collections import defaultdict
from collections.abc import Collection, Sequence

from msgspec.structs import replace

from synapse_git.history.lines.line_touch_ups import TouchUp, names_in
from synapse_git.history.lines.writers import names
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import FileSet, Store


def mark(store: Store, worktree: int, drafts: Sequence[Draft]) -> None:
    """Mark the touch-ups that have gone into HEAD with ``drafts``, which are stored.

    Those are all of an agent that has no lines left, and the renames of which it has committed a part.
    """
    earlier = {}
    for draft in drafts:
        reading = draft.reading
        if not draft.changed and reading.old and reading.old.base != reading.base_key:
            earlier[draft.path] = reading.old
    agents = {name for state in earlier.values() for name in names(state.ownership.owners) if name}
    if not agents:
        return
    states = store.files(worktree, FileSet.NOT_IGNORED)
    touched_up = [path for path, state in states.items() if _has_touch_ups(state)]
    if not touched_up:
        return
    agents -= {name for state in states.values() for name in names(state.ownership.owners)}
    # By extension, since a committed README says nothing about the code.
    gone = defaultdict[str, set[tuple[str, bytes]]](set)
    for path, state in earlier.items():
        gone[_kind(path)] |= _removed_names(state) - _removed_names(states.get(path))
    for path in touched_up:
        ownership = states[path].ownership
        runs = [replace(run, touch_up=_marked(run.touch_up, agents, gone[_kind(path)])) for run in ownership.runs or ()]
        store.put_file(worktree, path, replace(states[path], ownership=replace(ownership, runs=tuple(runs))))


def _has_touch_ups(state: FileState) -> bool:
    return any(run.touch_up for run in state.ownership.runs or ())


def _kind(path: str) -> str:
    """The extension, which is the same with and without JSX."""
    return posixpath.splitext(path)[1].removesuffix("x")


def _removed_names(state: FileState | None) -> set[tuple[str, bytes]]:
    """Each agent with each name in the lines of HEAD that it has removed."""
    removed: set[tuple[str, bytes]] = set()
    runs = state.ownership.runs if state else None
    for run in runs or ():
        if not run.added_by:
            for agent in names(run.removed_by):
                removed.update((agent, name) for name in names_in(b" ".join(run.texts)))
    return removed


def _marked(touch_up: TouchUp | None, agents: Collection[str], gone: set[tuple[str, bytes]]) -> TouchUp | None:
    if touch_up is None:
        return None
    writers = names(touch_up.by)
    is_renamed_in_head = any((agent, swap.old) in gone for agent in writers for swap in touch_up.renames())
    committed = touch_up.committed or is_renamed_in_head or all(name in agents for name in writers)
    earlier = tuple(_marked(older, agents, gone) for older in touch_up.earlier)
    return replace(touch_up, committed=committed, earlier=earlier)
