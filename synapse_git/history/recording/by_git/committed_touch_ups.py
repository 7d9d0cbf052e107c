"""Mark an agent's touch-ups as committed, so that an undo no longer reverses them.

A "touch-up" is a rename or a change of layout in another writer's uncommitted line. Say Ben renames a function
everywhere, also in a line of Ana's, and commits his work. HEAD now has the new name, so Ana's line must keep it.
"""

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
    """Mark the touch-ups whose writers have just committed. ``drafts`` are the changed files, and are already stored.

    That covers all touch-ups of an agent that has no uncommitted lines left, and each rename of which an agent has
    committed a part.
    """
    states_before_commit = {}
    for draft in drafts:
        reading = draft.reading
        # The file is the same, but HEAD's version (``base_key``) differs from the one in its last record (``old``).
        if not draft.changed and reading.old and reading.old.base != reading.base_key:
            states_before_commit[draft.path] = reading.old
    # The name '' stands for the user.
    agents = {name for state in states_before_commit.values() for name in names(state.ownership.owners) if name}
    if not agents:
        return
    states = store.files(worktree, FileSet.NOT_IGNORED)
    touched_up = [path for path, state in states.items() if _has_touch_ups(state)]
    if not touched_up:
        return
    # Keep only the agents that have no uncommitted changes left.
    agents -= {*names(state.ownership.owners) for state in states.values()}
    # Each agent with the names in the lines whose removal it has just committed. They are grouped by file extension,
    # since a committed README says nothing about the code.
    committed_removals = defaultdict[str, set[tuple[str, bytes]]](set)
    for path, state in states_before_commit.items():
        committed_removals[_extension(path)] |= _removed_names(state) - _removed_names(states.get(path))
    for path in touched_up:
        ownership = states[path].ownership
        runs = [
            replace(run, touch_up=_marked(run.touch_up, agents, committed_removals[_extension(path)]))
            for run in ownership.runs or ()
        ]
        store.put_file(worktree, path, replace(states[path], ownership=replace(ownership, runs=tuple(runs))))


def _has_touch_ups(state: FileState) -> bool:
    return any(run.touch_up for run in state.ownership.runs or ())


def _extension(path: str) -> str:
    """Return the file's extension. ``.jsx`` counts as ``.js``, and ``.tsx`` as ``.ts``."""
    return posixpath.splitext(path)[1].removesuffix("x")


def _removed_names(state: FileState | None) -> set[tuple[str, bytes]]:
    """Return a pair (agent, identifier) for each identifier in the lines of HEAD that an agent has removed."""
    removed: set[tuple[str, bytes]] = set()
    runs = state.ownership.runs if state else None
    for run in runs or ():
        if not run.added_by:
            for agent in names(run.removed_by):
                removed.update((agent, name) for name in names_in(b" ".join(run.texts)))
    return removed


def _marked(touch_up: TouchUp | None, agents: Collection[str], gone: set[tuple[str, bytes]]) -> TouchUp | None:
    """Return ``touch_up`` with ``committed`` set where it applies, also in its earlier touch-ups.

    Args:
        agents: the agents that have committed all their lines.
        gone: the pairs of `_removed_names` whose removal was just committed.
    """
    if touch_up is None:
        return None
    writers = names(touch_up.by)
    is_renamed_in_head = any((agent, swap.old) in gone for agent in writers for swap in touch_up.renames())
    committed = touch_up.committed or is_renamed_in_head or all(name in agents for name in writers)
    earlier = tuple(_marked(older, agents, gone) for older in touch_up.earlier)
    return replace(touch_up, committed=committed, earlier=earlier)
