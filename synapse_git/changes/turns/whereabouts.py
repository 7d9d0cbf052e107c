"""In which worktrees of a repository a writer's work is, as last recorded. Functions may raise `HistoryError`."""

from __future__ import annotations

import os
from collections.abc import Iterator
from itertools import takewhile
from typing import NamedTuple

from synapse_git.base.errors import CheckoutError
from synapse_git.changes.turns import review
from synapse_git.history.lines.writers import Chosen
from synapse_git.history.storage import turns
from synapse_git.history.storage.store import FileSet, Store
from synapse_git.repo import checkout


class LastPlace(NamedTuple):
    """``root``: of a worktree that may be gone. ``branch``: what it had checked out then, '' if unknown."""

    root: str
    branch: str


def is_worktree_of(common_dir: str, root: str) -> bool:
    """False for a submodule, and for a worktree that was removed."""
    try:
        return os.path.lexists(f"{root}/.git") and os.path.samefile(checkout.shared(checkout.at(root)), common_dir)
    except (OSError, CheckoutError):
        return False


def with_lines(store: Store, common_dir: str, chosen: Chosen) -> list[str]:
    """The sorted roots of the worktrees in which the chosen writers have uncommitted changes."""
    roots = []
    for worktree in store.worktrees():
        states = store.files(worktree.id, FileSet.NOT_IGNORED).values()
        if any(chosen(owner) for state in states for owner in state.ownership.owners):
            roots.append(worktree.root)
    return sorted(root for root in roots if is_worktree_of(common_dir, root))


def last_places(store: Store, agent: str) -> Iterator[LastPlace]:
    """Where the agent's last session has written, the latest first; then where its last turn began."""
    roots = {worktree.id: worktree.root for worktree in store.worktrees()}
    recorded = turns.of(store, agent)
    for turn in takewhile(lambda turn: turn.session == recorded[-1].session, reversed(recorded)):
        for stored in reversed(review.entries_of(store, agent, turn.start, turn.end)):
            if not stored.entry.ignored and stored.worktree in roots:
                yield LastPlace(roots[stored.worktree], stored.entry.branch)
    if recorded and recorded[-1].root:
        yield LastPlace(os.fsdecode(recorded[-1].root), "")
