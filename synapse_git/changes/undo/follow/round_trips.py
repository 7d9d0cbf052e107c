"""Drop the changes of one path that cancel out. Left in, a deletion and its reversal would look like renames."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from synapse_git.changes.turns.file_versions import FileStep, FileVersions
from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
from synapse_git.history.storage.records import Entry, EntryKind
from synapse_git.history.storage.store import Stored


def without_redone(versions: FileVersions, turns: ChosenTurns, changes: Sequence[FileStep]) -> list[FileStep]:
    """An undo and its exact reversal."""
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
    """The changes of other turns, and the undo that has taken them back exactly."""
    result: list[FileStep] = []
    # A recovery that is left may reverse an undo before it, which the replay then needs.
    recoveries_ahead = sum(_kind(change) is EntryKind.RECOVERY for change in changes)
    for change in changes:
        recoveries_ahead -= _kind(change) is EntryKind.RECOVERY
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
    """A stash and its pop become one change, or none. Apart, they would look like a rename and its reversal."""
    result: list[FileStep] = []
    stash_at = None
    for change in changes:
        if change.moved == "pop" and stash_at is not None:
            stash = result[stash_at]
            del result[stash_at:]
            if not versions.is_same(stash.before, change.after):
                result.append(FileStep(stash.before, change.after, change.stored and _continued(change.stored, stash)))
            stash_at = None
            continue
        if change.moved == "stash" and result:
            stash_at = len(result)
        elif change.stored and change.stored.entry.author.how != "git":
            stash_at = None
        result.append(change)
    return result


def without_repeated_deletions(changes: Sequence[FileStep]) -> list[FileStep]:
    """When a reset takes back the commit of a deletion, the missing file is recorded as deleted again."""
    result: list[FileStep] = []
    for change in changes:
        is_repeated = bool(result) and not result[-1].after.mode and not change.after.mode
        if not (is_repeated and change.stored and _may_be_reset(change.stored.entry)):
            result.append(change)
    return result


def _may_be_reset(entry: Entry) -> bool:
    is_typed_by_agent = bool(entry.writer.agents) and entry.author.how != "git"
    return entry.is_from_head and entry.kind is not EntryKind.UNDO and not is_typed_by_agent


def _continued(pop: Stored, stash: FileStep) -> Stored:
    """``pop`` as the entry of a change that began before ``stash``."""
    before = stash.stored.entry.before if stash.stored else None
    return pop._replace(entry=replace(pop.entry, before=before, moved="head"))


def _kind(change: FileStep) -> EntryKind | None:
    return change.stored.entry.kind if change.stored else None
