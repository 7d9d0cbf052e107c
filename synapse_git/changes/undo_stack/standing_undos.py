"""The undos that `redo` can reverse, and whether a bare `redo` may. Functions may raise `CheckoutError`."""

from __future__ import annotations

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
    """``actor``: who ran it, '' for the person. ``writer``: whose changes it took.

    ``turns``: empty if it took single hunks, or all of the writer's changes. ``entries``: of the files not yet back.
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
        """``turns``, or else those of which it took single hunks."""
        return set(self.turns or self.entries[0].entry.partly_undone_turns)


def find(store: Store, worktree: int | None = None) -> list[StandingUndo]:
    """Newest first, in one worktree or in all."""
    by_call: dict[str, list[Stored]] = {}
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
    """What has happened since that makes a redo a surprise unless the undo is named; '' if nothing has."""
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
