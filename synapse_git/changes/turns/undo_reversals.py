"""Find the undos that are still in effect.

An undo "stands" in a file until the lines that it removed come back, for example by `redo` or `recover`. The change
that brings them back is its "reversal". An "entry" is the edit history's record of one change to one file.
"""

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from synapse_git.changes.turns.file_versions import FileStep, FileVersions
from synapse_git.changes.turns.footprints import Footprint
from synapse_git.history.storage.records import REDO_CALL, UNDO_CALL, Entry, EntryKind
from synapse_git.history.storage.store import Store, Stored


def standing(store: Store, versions: FileVersions, worktree: int, since: float) -> list[Stored]:
    """Return the entries of the undos that still stand, from the Unix time ``since`` on, oldest first.

    Raises: CheckoutError.
    """
    first_ids: dict[str, int] = {}
    for stored in store.undo_entries(worktree, since):
        first_ids.setdefault(stored.path, stored.id)
    if not first_ids:
        return []
    # A redo may write a file under a new name, and then the old path has no reversal. But the redo still closes the
    # undo's entries, which leaves their ``status`` empty.
    redone = store.redone_calls(worktree, since)
    standing_undos = []
    for path, first_id in first_ids.items():
        entries = store.entries_from(worktree, path, first_id)
        reversed_ids = reversals(versions, entries)
        for stored in entries:
            is_reversed = stored.id in reversed_ids or (stored.entry.call in redone and not stored.status)
            if stored.entry.kind is EntryKind.UNDO and not is_reversed:
                standing_undos.append(stored)
    return sorted(standing_undos, key=lambda stored: stored.id)


def reversals(versions: FileVersions, entries: Iterable[Stored]) -> dict[int, Stored]:
    """Map the id of each reversed undo to the change that brought its lines back.

    ``entries`` are the changes of one file, oldest first.
    """
    undos: list[Stored] = []
    reversal_by_id = {}
    for stored in entries:
        if stored.entry.kind is EntryKind.UNDO:
            undos.append(stored)
        elif undos and _may_bring_lines_back(stored.entry):
            for undo in list(_reversed_by(versions, undos, versions.change(stored))):
                undos.remove(undo)
                reversal_by_id[undo.id] = stored
    return reversal_by_id


def with_redos_as_pops(newest_first: Iterable[Entry]) -> Iterator[Entry]:
    """Yield the entries, with each redone undo relabelled as a stash, and its redo as a pop.

    The lines were only put aside for a while, so they still belong to the turns that wrote them.
    """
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
        # If an agent writes the lines again, they belong to its new turn, and the undo stands. But a reset to HEAD does
        # bring back the lines of an undone turn that was committed. After a reset the file matches HEAD (`clean`), and
        # HEAD's version is unchanged (not `rebased`).
        is_reset = entry.clean and bool(entry.after.mode) and not entry.rebased
        # A writer without agents is the user.
        return is_reset or not entry.writer.agents
    return entry.kind is EntryKind.RECOVERY


def _reversed_by(versions: FileVersions, undos: Sequence[Stored], later: FileStep) -> Iterator[Stored]:
    """Yield those of the ``undos`` (oldest first) that the change ``later`` reverses."""
    call = later.stored.entry.call if later.stored else ""
    # The call id of a redo contains the id of its undo.
    if call.startswith(REDO_CALL):
        yield from (undo for undo in undos if undo.entry.call == UNDO_CALL + call.removeprefix(REDO_CALL))
        return
    for stored in reversed(undos):
        undo = versions.change(stored)
        if versions.is_same(later.after, undo.before):
            yield stored
            # The restored version dates from after the older undos, so those undos still stand.
            return
        if _brings_back(versions, undo, later):
            yield stored


def _brings_back(versions: FileVersions, undo: FileStep, later: FileStep) -> bool:
    """Return true if the change ``later`` completes the return of all hunks that ``undo`` removed."""
    with_lines, without_lines = versions.load(undo.before), versions.load(undo.after)
    before, after = versions.load(later.before), versions.load(later.after)
    if not (with_lines and without_lines and before and after and after.mode):
        return False
    undone = Footprint(without_lines, with_lines)
    return undone.count_in(before) < undone.count_in(after) == undone.size
