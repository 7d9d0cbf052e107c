"""List what the undone changes did to each path, straight from the entries of the edit history.

Such a list is a "trail". If the agent to undo edits a.py twice, and the user then edits it, the trail of a.py has two
entries in ``own`` and one in ``others``. An `Entry` has the file's versions ``before`` and ``after`` the change. A
version whose ``mode`` is 0 stands for a missing file.

The rest of the undo follows files through renames, and may wrongly pair a deletion and a new file as a rename. A trail
stays at one path and ignores who owns which line, so the checks of an undo can use it to catch such a mistake.
"""

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
from synapse_git.history.storage import activity
from synapse_git.history.storage.records import Entry, EntryKind
from synapse_git.history.storage.store import Stored
from synapse_git.repo import refs


class Trail(NamedTuple):
    """The recorded changes of one path, from the first change that is to be undone.

    Attributes:
        own: the changes to undo, oldest first.
        others: all other changes since the first of ``own``.
    """

    own: Sequence[Entry]
    others: Sequence[Entry]

    @property
    def must_exist(self) -> bool:
        """True if the file existed before, and no other writer, undo or commit may have removed it since."""
        first = self.own[0]
        if any(entry.kind is EntryKind.UNDO or not entry.after.mode for entry in self.others):
            return False
        # `at_head` is the version that HEAD had at the time of a change, or '' if it had none. If it has changed, a
        # commit may have removed the file.
        if any(entry.at_head != first.at_head for entry in (*self.own, *self.others)):
            return False
        # `before` is None if the file matched HEAD. A "mount point" is an empty placeholder file that a sandbox
        # creates.
        if first.before:
            return bool(first.before.mode) and not first.before.is_mount_point
        return bool(first.at_head)

    @property
    def is_round_trip(self) -> bool:
        """True if the changes to undo have left the path as it was before them, and nobody else has changed it.

        For example, a turn runs `mv a.py b.py`, and later `mv b.py a.py`.
        """
        first, last = self.own[0], self.own[-1]
        if self.others or first.at_head != last.at_head:
            return False
        # The file matched HEAD at first, so it must match HEAD again at the end.
        if first.before is None:
            return last.clean
        return (first.before.mode, first.before.blob) == (last.after.mode, last.after.blob)


def of_turns(work: CheckoutChanges, chosen: ChosenTurns) -> dict[str, Trail]:
    """Return the trails of the chosen turns (an agent's work on one prompt each), by path. Raises: CheckoutError."""
    return _by_path(work, [*filter(chosen.includes, chosen.entries)])


def of_writer(work: CheckoutChanges, agent: str, strip: OwnerFilter) -> dict[str, Trail]:
    """Return the trails of an agent's changes since HEAD last moved, by path. Raises: CheckoutError."""
    since = max((move.at for move in refs.head_log(work.tree.git_dir, 1)), default=0)
    own = []
    for stored in work.store.entries_naming(agent, since, math.inf):
        entry = stored.entry
        # `strip` leaves nobody if this writer's changes are being undone.
        if entry.writer.agents and entry.kind is not EntryKind.UNDO and not strip(frozenset({entry.writer})):
            own.append(stored)
    return _by_path(work, own)


def is_visible(work: CheckoutChanges, stored: Stored) -> bool:
    """Return true if the change is in this checkout, and its file is neither ignored nor hidden from Git."""
    return stored.worktree == work.worktree and not stored.entry.ignored and not work.is_hidden(stored.path)


def in_persons_files(work: CheckoutChanges, trails: Mapping[str, Trail]) -> dict[str, Trail]:
    """Return the trails that begin at a version of the file without any agent's changes, such as the user's notes.txt.

    A trail that began before the last `synapse-git adopt` is left out, since the owners in its entries may be outdated.
    """
    adopted_at = 0.0
    for event in activity.read(work.store):
        if event.action is activity.ActivityKind.ADOPTION:
            adopted_at = max(adopted_at, event.at)
    users_trails = {}
    for path, trail in trails.items():
        first = trail.own[0]
        if first.at > adopted_at and not any(owner.agents for owner in first.owners):
            users_trails[path] = trail
    return users_trails


def _by_path(work: CheckoutChanges, undone: Sequence[Stored]) -> dict[str, Trail]:
    by_path: dict[str, list[Stored]] = {}
    for stored in undone:
        if is_visible(work, stored):
            by_path.setdefault(stored.path, []).append(stored)
    return {path: _trail(work, own) for path, own in by_path.items()}


def _trail(work: CheckoutChanges, own: Sequence[Stored]) -> Trail:
    first, own_ids = own[0], {stored.id for stored in own}
    later = work.store.entries_from(work.worktree, first.path, first.id)
    others = [stored.entry for stored in later if stored.id not in own_ids]
    return Trail([stored.entry for stored in own], others)
