"""Find out what blocks a redo, by trying the redo in memory.

A redo reverses an undo. It is blocked if its lines have changed since, by a later undo or in a later turn (an agent's
work on one prompt). An undo "fits" if it can be reversed without a conflict.
"""

from collections.abc import Collection, Sequence

from synapse_git.changes.turns import review
from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges
from synapse_git.changes.undo.model import steps
from synapse_git.changes.undo_stack.standing_undos import StandingUndo
from synapse_git.history.recovery import lost_lines
from synapse_git.history.storage import turns
from synapse_git.history.storage.records import REDO_CALL, UNDO_CALL
from synapse_git.history.storage.store import Stored
from synapse_git.history.storage.subagent_runs import TurnTimes
from synapse_git.history.storage.turns import Turn


def needed_before(
    work: CheckoutChanges, undo: StandingUndo, later: Sequence[StandingUndo], paths: Collection[str]
) -> list[StandingUndo]:
    """Return the later undos that have to be reversed before ``undo`` can be reversed in ``paths``.

    ``later`` and the result are sorted newest first. The result is empty if reversing the later undos would not help.
    Raises: CheckoutError.
    """
    versions = FileVersions(work.store, work.tree)
    needed = [other for other in later if any(path in paths for path in other.paths)]
    if not (needed and _all_fit(work, versions, [*needed, undo], paths)):
        return []
    # Drop each later undo that the redo can do without.
    for candidate in list(needed):
        rest = [other for other in needed if other is not candidate]
        if rest and _all_fit(work, versions, [*rest, undo], paths):
            needed = rest
    return needed


def blocking_turns(work: CheckoutChanges, undo: StandingUndo, paths: Collection[str]) -> list[Turn]:
    """Return the turns whose changes keep ``undo`` from being reversed in ``paths``, newest first.

    Raises: CheckoutError.
    """
    versions = FileVersions(work.store, work.tree)
    found = set[Turn]()
    for stored in undo.entries:
        if stored.path not in paths:
            continue
        # Go back through the file's versions until the undo fits. The change after that version is the obstacle.
        obstacle = None
        for later in reversed(work.store.entries_from(work.worktree, stored.path, stored.id)):
            if _reversed(versions, stored, versions.load(versions.change(later).after)) is not None:
                break
            obstacle = later
        if obstacle:
            found.update(_turns_behind(work, obstacle))
    return sorted(found, key=lambda turn: turn.start, reverse=True)


def _turns_behind(work: CheckoutChanges, change: Stored) -> list[Turn]:
    """Return the turn that made this change. If a redo made it, include the turns that the redo brought back."""
    entry, redone = change.entry, set[tuple[str, int]]()
    # A redo's call id is that of its undo, with another prefix.
    if entry.call.startswith(REDO_CALL):
        for stored in work.store.entries_of(work.worktree, change.path):
            if stored.entry.call == UNDO_CALL + entry.call.removeprefix(REDO_CALL):
                redone.update(stored.entry.undone_turns)
    found = []
    for turn in turns.latest(work.store)[0]:
        is_by_agent = review.is_by(turn.agent, entry)
        has_made_it = is_by_agent and turn.start <= TurnTimes(work.store, turn.agent).of(entry) < turn.end
        if has_made_it or (turn.agent, turn.number) in redone:
            found.append(turn)
    return found


def _all_fit(
    work: CheckoutChanges, versions: FileVersions, undos: Sequence[StandingUndo], paths: Collection[str]
) -> bool:
    """Return true if ``undos`` can be reversed in this order, and each reversal changes its files."""
    contents = {path: versions.load(steps.present_version(work, path)) for path in paths}
    for undo in undos:
        for stored in undo.entries:
            if stored.path in contents:
                result = _reversed(versions, stored, contents[stored.path])
                if result is None or result == contents[stored.path]:
                    return False
                contents[stored.path] = result
    return True


def _reversed(versions: FileVersions, undo: Stored, now: Blob | None) -> Blob | None:
    """Return the content ``now`` with the undo reversed, or None if that is not possible."""
    change = versions.change(undo)
    before_undo, after_undo = versions.load(change.before), versions.load(change.after)
    if now is None or before_undo is None or after_undo is None:
        return None
    if now == after_undo:
        return before_undo
    if not all(map(steps.is_text, (now, before_undo, after_undo))):
        return None
    content = lost_lines.merge(after_undo.content or b"", before_undo.content or b"", now.content or b"")
    return None if content is None else Blob(before_undo.mode, content)
