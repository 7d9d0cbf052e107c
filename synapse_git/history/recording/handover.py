"""Give one agent's recorded work to another, such as a finished subagent's to its session."""

import json
from collections.abc import Collection

from synapse_git.history.lines.writers import names
from synapse_git.history.recording import relabel
from synapse_git.history.recording.relabel import Relabel
from synapse_git.history.storage.store import Store


def agents_with_work(store: Store, worktree: int) -> set[str]:
    """Return the agents that have uncommitted changes in the worktree."""
    states = store.files(worktree).values()
    # The name '' stands for the user.
    return {name for state in states for name in names(state.ownership.owners) if name}


def files(store: Store, worktree: int, change: Relabel) -> None:
    """Apply ``change`` to the owners of all uncommitted changes in the worktree."""
    with store.transaction():
        states = store.files(worktree).items()
        paths = [path for path, state in states if any(change(owner) != owner for owner in state.ownership.owners)]
        relabel.files(store, worktree, paths, change)


def rename_author(store: Store, kinds: Collection[str], old: Collection[str], new: str) -> None:
    """Make ``new`` the author of the stored records of these ``kinds`` that one of the agents ``old`` has made.

    Such a record describes a commit or a stash entry, for example. Its session stays the same.
    """
    with store.transaction():
        for agent in old:
            for kind, key, raw in store.facts_of_author(agent):
                if kind in kinds:
                    store.put_fact(kind, key, json.dumps({**json.loads(raw), "agent": new}).encode())
