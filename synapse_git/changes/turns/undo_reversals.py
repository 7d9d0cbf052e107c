"""Find the undos that still stand. An undo stands in a file until the lines that it took out have returned."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from synapse_git.changes.turns.file_versions import FileStep, FileVersions
from synapse_git.changes.turns.footprints import Footprint
from synapse_git.history.storage.records import REDO_CALL, UNDO_CALL, Entry, EntryKind
from synapse_git.history.storage.store import Store, Stored


def standing(store: Store, versions: FileVersions, worktree: int, since: float) -> list[Stored]:
    """Their entries from that Unix time on, oldest first. Raises: CheckoutError."""
    first_ids: dict[str, int] = {}
    for stored in store.undo_entries(worktree, since):
        first_ids.setdefault(stored.path, stored.id)
    if not first_ids:
        return []
    # A redo closes the entries that it reverses, also if it has written their files under a new name.
    redone = store.redone_calls(worktree, since)
    found = []
    for path, first_id in first_ids.items():
        entries = store.entries_from(worktree, path, first_id)
        reversed_ids = reversals(versions, entries)
        for stored in entries:
            is_reversed = stored.id in reversed_ids or (stored.entry.call in redone and not stored.status)
            if stored.entry.kind is EntryKind.UNDO and not is_reversed:
                found.append(stored)
    return sorted(found, key=lambda stored: stored.id)


def reversals(versions: FileVersions, entries: Iterable[Stored]) -> dict[int, Stored]:
    """By the id of an undo, the change that brought its lines back. ``entries``: of one file, oldest first."""
    undos: list[Stored] = []
    found = {}
    for stored in entries:
        if stored.entry.kind is EntryKind.UNDO:
            undos.append(stored)
        elif undos and _may_bring_lines_back(stored.entry):
            for undo in list(_reversed_by(versions, undos, versions.change(stored))):
                undos.remove(undo)
                found[undo.id] = stored
    return found


def with_redos_as_pops(newest_first: Iterable[Entry]) -> Iterator[Entry]:
    """Show an undo and its redo as a stash and its pop. The lines were only put aside, and keep their turns."""
    redone = set()
    for entry in newest_first:
        if entry.call.startswith(REDO_CALL):
            redone.add(UNDO_CALL + entry.call.removeprefix(REDO_CALL))
            yield replace(entry, moved="pop", restored=False)
        elif entry.call in redone:
            yield replace(entry, moved="stash", undone=None, undone_turns=())
        else:
            yield entry


def _may_bring_lines_back(entry: Entry) -> bool:
    if entry.kind is EntryKind.EDIT:
        # Lines that an agent types again are a new turn's. A reset to HEAD brings back those of a committed turn.
        is_reset = entry.clean and bool(entry.after.mode) and not entry.rebased
        return is_reset or not entry.writer.agents
    return entry.kind is EntryKind.RECOVERY


def _reversed_by(versions: FileVersions, undos: Sequence[Stored], later: FileStep) -> Iterator[Stored]:
    call = later.stored.entry.call if later.stored else ""
    if call.startswith(REDO_CALL):  # a redo names its undo
        yield from (undo for undo in undos if undo.entry.call == UNDO_CALL + call.removeprefix(REDO_CALL))
        return
    for stored in reversed(undos):
        undo = versions.change(stored)
        if versions.is_same(later.after, undo.before):
            yield stored
            return  # this version is from after the older undos, so those stand
        if _brings_back(versions, undo, later):
            yield stored


def _brings_back(versions: FileVersions, undo: FileStep, later: FileStep) -> bool:
    with_lines, without_lines = versions.load(undo.before), versions.load(undo.after)
    before, after = versions.load(later.before), versions.load(later.after)
    if not (with_lines and without_lines and before and after and after.mode):
        return False
    undone = Footprint(without_lines, with_lines)
    return undone.count_in(before) < undone.count_in(after) == undone.size
