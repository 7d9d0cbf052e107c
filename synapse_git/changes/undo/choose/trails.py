"""What the undone changes did to each path, read straight from the entries, without line owners or renames.

A trail stays at one path, while a `Lineage` follows a file. So the checks can use it to catch a wrongly paired rename.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.uncommitted.checkout_work import Work
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
from synapse_git.history.storage import activity
from synapse_git.history.storage.records import Entry, EntryKind
from synapse_git.history.storage.store import Stored
from synapse_git.repo import refs


class Trail(NamedTuple):
    """``own``: the undone changes of a path, oldest first. ``others``: all other changes since the first of them."""

    own: Sequence[Entry]
    others: Sequence[Entry]

    @property
    def must_exist(self) -> bool:
        """Did the file exist before, and has no other writer, undo or commit had a chance to remove it since?"""
        first = self.own[0]
        if any(entry.kind is EntryKind.UNDO or not entry.after.mode for entry in self.others):
            return False
        if any(entry.at_head != first.at_head for entry in (*self.own, *self.others)):
            return False
        if first.before:
            return bool(first.before.mode) and not first.before.is_mount_point
        return bool(first.at_head)

    @property
    def is_round_trip(self) -> bool:
        """Is the path as it was before, although nobody else has changed it?"""
        first, last = self.own[0], self.own[-1]
        if self.others or first.at_head != last.at_head:
            return False
        if first.before is None:
            return last.clean
        return (first.before.mode, first.before.blob) == (last.after.mode, last.after.blob)


def of_turns(work: Work, chosen: ChosenTurns) -> dict[str, Trail]:
    """By path. Raises: CheckoutError."""
    return _by_path(work, [*filter(chosen.includes, chosen.entries)])


def of_writer(work: Work, agent: str, strip: OwnerFilter) -> dict[str, Trail]:
    """By path, for an agent's changes since HEAD last moved. Raises: CheckoutError."""
    since = max((move.at for move in refs.head_log(work.tree.git_dir, 1)), default=0)
    own = []
    for stored in work.store.entries_naming(agent, since, math.inf):
        entry = stored.entry
        if entry.writer.agents and entry.kind is not EntryKind.UNDO and not strip(frozenset({entry.writer})):
            own.append(stored)
    return _by_path(work, own)


def is_visible(work: Work, stored: Stored) -> bool:
    """Is it a change in this checkout, of a file that Git sees?"""
    return stored.worktree == work.worktree and not stored.entry.ignored and not work.is_hidden(stored.path)


def in_persons_files(work: Work, trails: Mapping[str, Trail]) -> dict[str, Trail]:
    """Those that begin at a version without any agent's work, unless `adopt` may have changed the owners since."""
    adopted_at = 0.0
    for event in activity.read(work.store):
        if event.action is activity.ActivityKind.ADOPTION:
            adopted_at = max(adopted_at, event.at)
    found = {}
    for path, trail in trails.items():
        first = trail.own[0]
        if first.at > adopted_at and not any(owner.agents for owner in first.owners):
            found[path] = trail
    return found


def _by_path(work: Work, undone: Sequence[Stored]) -> dict[str, Trail]:
    by_path: dict[str, list[Stored]] = {}
    for stored in undone:
        if is_visible(work, stored):
            by_path.setdefault(stored.path, []).append(stored)
    return {path: _trail(work, own) for path, own in by_path.items()}


def _trail(work: Work, own: Sequence[Stored]) -> Trail:
    first, own_ids = own[0], {stored.id for stored in own}
    later = work.store.entries_from(work.worktree, first.path, first.id)
    others = [stored.entry for stored in later if stored.id not in own_ids]
    return Trail([stored.entry for stored in own], others)
