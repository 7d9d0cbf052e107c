"""Find the worktrees of a repository in which an agent or the user has made changes.

The answers come from what the edit history has recorded so far. Functions may raise `HistoryError`.
"""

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
    """A worktree in which an agent has worked.

    Attributes:
        root: the root of the worktree, which may have been removed since.
        branch: the branch that was checked out at the time, or '' if it is unknown.
    """

    root: str
    branch: str


def is_worktree_of(common_dir: str, root: str) -> bool:
    """Return true if ``root`` is an existing worktree of the repository at ``common_dir``. A submodule is not."""
    try:
        return os.path.lexists(f"{root}/.git") and os.path.samefile(checkout.shared(checkout.at(root)), common_dir)
    except OSError, CheckoutError:
        return False


def with_lines(store: Store, common_dir: str, chosen: Chosen) -> list[str]:
    """Return the sorted roots of the worktrees in which the chosen writers have uncommitted changes."""
    roots = []
    for worktree in store.worktrees():
        states = store.files(worktree.id, FileSet.NOT_IGNORED).values()
        if any(chosen(owner) for state in states for owner in state.ownership.owners):
            roots.append(worktree.root)
    return sorted(root for root in roots if is_worktree_of(common_dir, root))


def last_places(store: Store, agent: str) -> Iterator[LastPlace]:
    """Yield the worktree of each change in the agent's last session, newest first.

    Finally, yield the worktree in which the agent's last turn (its work on one prompt) began.
    """
    roots = {worktree.id: worktree.root for worktree in store.worktrees()}
    recorded = turns.of(store, agent)
    for turn in takewhile(lambda turn: turn.session == recorded[-1].session, reversed(recorded)):
        for stored in reversed(review.entries_of(store, agent, turn.start, turn.end)):
            if not stored.entry.ignored and stored.worktree in roots:
                yield LastPlace(roots[stored.worktree], stored.entry.branch)
    if recorded and recorded[-1].root:
        yield LastPlace(os.fsdecode(recorded[-1].root), "")
