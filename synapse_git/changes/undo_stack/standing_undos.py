"""List the undos that `redo` can reverse, and decide whether `redo` without arguments may do so.

An undo is "standing" until it has been reversed. A "turn" is an agent's work on one prompt. Functions may raise
`CheckoutError`.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.turns import review
from synapse_git.changes.undo_stack import reasons
from synapse_git.history.storage import turns
from synapse_git.history.storage.records import UNDO_CALL
from synapse_git.history.storage.store import Store, Stored
from synapse_git.repo import checkout, refs


class StandingUndo(NamedTuple):
    """An undo that has not been reversed in at least one of its files.

    Attributes:
        actor: the agent that ran the undo, or '' for the user.
        writer: whose changes were undone.
        turns: the numbers of the undone turns. Empty if the undo took single hunks, or all of the writer's changes.
        entries: the undo's history entries for the files that have not been restored yet.
    """

    id: str
    root: str
    at: float
    actor: str
    writer: str
    turns: tuple[int, ...]
    entries: Sequence[Stored]

    @property
    def paths(self) -> list[str]:
        return sorted(stored.path for stored in self.entries)

    @property
    def touched_turns(self) -> set[int]:
        """Return the numbers of the undone turns, or else of the turns from which single hunks were undone."""
        return set(self.turns or self.entries[0].entry.partly_undone_turns)


def find(store: Store, worktree: int | None = None) -> list[StandingUndo]:
    """Return the standing undos of one worktree, or by default of all worktrees, newest first."""
    by_call: dict[str, list[Stored]] = {}
    # An undo's entries are among the history's "removals", and share one call id.
    for stored in store.removals():
        entry = stored.entry
        is_undo = entry.undone_writer and entry.call.startswith(UNDO_CALL)
        if is_undo and worktree in (None, stored.worktree):
            by_call.setdefault(entry.call, []).append(stored)
    return [_of_entries(store, entries) for entries in by_call.values()]


def named(undos: Sequence[StandingUndo], undo_id: str) -> StandingUndo:
    for undo in undos:
        if undo.id == undo_id:
            return undo
    raise CheckoutError(f"no undo with the ID {texts.safe(undo_id)} stands here. Nothing was changed")


def _of_entries(store: Store, entries: Sequence[Stored]) -> StandingUndo:
    newest = entries[0].entry
    numbers = set[int]()
    for stored in entries:
        numbers.update(number for _, number in stored.entry.undone_turns)
    return StandingUndo(
        id=newest.call.removeprefix(UNDO_CALL),
        root=store.root_of(entries[0].worktree),
        at=newest.at,
        actor=next(iter(newest.writer.agents), ""),
        writer=newest.undone_writer,
        turns=tuple(sorted(numbers)),
        entries=entries,
    )


def why_outdated(store: Store, undo: StandingUndo) -> str:
    """Return why reversing this undo could surprise the user, or '' if it would not.

    The reason is that another branch is checked out, or that a turn has changed files since. Such an undo has to be
    named explicitly.
    """
    branch = max(stored.entry.branch for stored in undo.entries)
    if branch != refs.branch(checkout.at(undo.root)):
        return f"it was undone on the branch {texts.safe(branch)}" if branch else "it was undone on a detached HEAD"
    for agent, own_turns in turns.by_agent(store).items():
        for stored in review.entries_of(store, agent, undo.at, math.inf):
            if stored.worktree != undo.entries[0].worktree or stored.entry.ignored:
                continue
            for turn in own_turns:
                if turn.start <= stored.entry.at < turn.end:
                    return f"{reasons.quoted(turn)} has changed files since"
    return ""
