"""Drop the changes in the history of one path that cancel each other out.

Say an agent creates a.py, and the user runs `git stash -u` and `git stash pop`. The history shows a.py created, deleted
and created again. Renames are detected later, by pairing deletions with creations, and such a deletion could be taken
for one. So only the first creation is kept.

Each function takes and returns changes, oldest first. A change has the file's versions ``before`` and ``after`` it, and
its history entry as ``stored``. ``turns`` are the turns being undone, each an agent's work on one prompt. A "recovery"
is a change that brought back a lost or undone version, such as a redo.
"""

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from synapse_git.changes.turns.file_versions import FileStep, FileVersions
from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
from synapse_git.history.storage.records import Entry, EntryKind
from synapse_git.history.storage.store import Stored


def without_redone(versions: FileVersions, turns: ChosenTurns, changes: Sequence[FileStep]) -> list[FileStep]:
    """Drop each undo that is directly followed by a recovery which reverses it exactly, and drop that recovery.

    The changes "edit, undo, redo" become "edit".
    """
    result: list[FileStep] = []
    for change in changes:
        follows_undo = bool(result) and _kind(result[-1]) is EntryKind.UNDO
        is_recovery = _kind(change) is EntryKind.RECOVERY and not turns.includes(change.stored)
        if follows_undo and is_recovery and versions.is_same(result[-1].before, change.after):
            result.pop()
        else:
            result.append(change)
    return result


def without_undone(
    versions: FileVersions, turns: ChosenTurns, changes: Sequence[FileStep], may_drop: Callable[[Stored], bool]
) -> list[FileStep]:
    """Drop the changes of turns that an earlier undo has reversed exactly, and drop that undo.

    If turn 1 is being undone now, "turn 1, turn 2, undo of turn 2" becomes "turn 1". The changes of ``turns`` are kept.
    So is any change for which ``may_drop`` returns false.
    """
    result: list[FileStep] = []
    # In "turn 2, undo of turn 2, Ben's edit, redo", the redo brings back the lines of turn 2. Without the first two
    # changes, nothing would show who wrote those lines. So drop nothing while a recovery lies ahead.
    recoveries_ahead = sum(_kind(change) is EntryKind.RECOVERY for change in changes)
    for change in changes:
        recoveries_ahead -= _kind(change) is EntryKind.RECOVERY
        # If this change is an undo, find the turns that it took out, other than `turns`. Then walk back over their
        # changes.
        undone = turns.strip(turns.undone_by(change.stored))
        start = len(result)
        while undone and start and not recoveries_ahead:
            stored = result[start - 1].stored
            if stored is None or turns.writer_of(stored) not in undone or not may_drop(stored):
                break
            start -= 1
        if start < len(result) and versions.is_same(result[start].before, change.after):
            del result[start:]
        else:
            result.append(change)
    return result


def without_stashing(versions: FileVersions, changes: Sequence[FileStep]) -> list[FileStep]:
    """Merge a stash and its pop into one change, or drop both if the file ends up as it was.

    Say a turn runs `git mv a.py b.py`. `git stash` then deletes b.py and restores a.py, and the pop does the opposite.
    Left separate, they would look like two more renames.
    """
    result: list[FileStep] = []
    stash_at = None
    for change in changes:
        # The user renames the repository's folder. The history records the changed files as deleted, and as popped when
        # it finds them at the new path. Treat that deletion as the stash.
        follows_deletion = len(result) > 1 and not result[-1].after.exists
        if stash_at is None and change.moved == "pop" and follows_deletion:
            stash_at = len(result) - 1 if versions.is_same(result[-1].before, change.after) else None
        # `moved` is "stash" if the file's changes went into the stash, and "pop" if they came back.
        if change.moved == "pop" and stash_at is not None:
            stash = result[stash_at]
            del result[stash_at:]
            if not versions.is_same(stash.before, change.after):
                result.append(FileStep(stash.before, change.after, change.stored and _merged(change.stored, stash)))
            stash_at = None
            continue
        if change.moved == "stash" and result:
            stash_at = len(result)
        elif change.stored and change.stored.entry.author.how != "git":
            # This change is an edit, and not Git's doing. Merging the stash with its pop would drop that edit.
            stash_at = None
        result.append(change)
    return result


def without_repeated_deletions(changes: Sequence[FileStep]) -> list[FileStep]:
    """Drop the second record of one deletion.

    When a reset takes back the commit of a deletion, the history records the missing file as deleted again.
    """
    result: list[FileStep] = []
    for change in changes:
        is_repeated = bool(result) and not result[-1].after.exists and not change.after.exists
        if not (is_repeated and change.stored and _may_be_reset(change.stored.entry)):
            result.append(change)
    return result


def _may_be_reset(entry: Entry) -> bool:
    """Return true if the entry may have been caused by a reset, rather than by an undo or an agent's own edit."""
    is_agents_edit = bool(entry.writer.agents) and entry.author.how != "git"
    # `is_from_head`: the path was as in HEAD before this entry. That is so once the deletion has been committed.
    return entry.is_from_head and entry.kind is not EntryKind.UNDO and not is_agents_edit


def _merged(pop: Stored, stash: FileStep) -> Stored:
    """Return ``pop``, altered to describe one change from the version before ``stash`` to the version after the pop."""
    before = stash.stored.entry.before if stash.stored else None
    # "head" marks a change that Git made along with HEAD, as in `git stash`, `git pull`, `git stash pop`.
    return pop._replace(entry=replace(pop.entry, before=before, moved="head"))


def _kind(change: FileStep) -> EntryKind | None:
    return change.stored.entry.kind if change.stored else None
