"""Keep the edit history within its limits of age and size, and erase files from it on request.

`thin` does the regular cleanup, and `forget` erases a path that the user names. An "entry" records one change of a
file. A "blob" or "copy" is a stored file content. A "plain version" is an entry that removed nothing that somebody may
want back.
"""

import os
import time
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import HISTORY_MAX_BYTES, HISTORY_MAX_FILE_BYTES, HISTORY_RETENTION_SECONDS
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage import clipboard, damage, parked_lines, selection, thinning, turns, worktree_tips
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import STAGED, STASH_LIST, Entry, FileState
from synapse_git.history.storage.store import FileSet, HistoryError, Store, Stored
from synapse_git.history.storage.thinning import Dropped, is_plain_version

# How many entries one transaction deletes. Hooks have to wait while it runs.
_DELETE_BATCH = 500
# The pause between two such transactions. It is longer than a waiting process sleeps between attempts to take the lock.
_BATCH_PAUSE_S = 0.015
# `thin` leaves a quarter of the limit free for the copies that arrive before its next run.
_THINNED_BYTES = HISTORY_MAX_BYTES * 3 // 4
# A blob is written before the entry that refers to it, so a new blob is not deleted for this long. `forget` uses the
# shorter time.
_GRACE_S = 600.0
_FORGET_GRACE_S = 0.3


class Forgotten(NamedTuple):
    """The result of `forget`.

    Attributes:
        files: how many files were erased from the history.
        twins: other paths under which the history still keeps one of the erased contents.
    """

    files: int
    twins: list[str]


def writers_with_work(store: Store) -> Writers:
    """Return everybody who has uncommitted changes in files that Git does not ignore, or lines in the stash."""
    changed = store.worktrees_with_files()
    states = (*store.files(one.id, FileSet.NOT_IGNORED).values() for one in changed)
    entries = (*store.stashed_removals(worktree) for worktree in store.stashes_with_work())
    stashed = (*stored.entry.stashed for stored in entries)
    return NOBODY.union(*(state.ownership.owners for state in states), *(hunk.owners for hunk in stashed))


def is_too_large(path: str, state: FileState) -> bool:
    """Return true if the history keeps no copy of the file because of its size, and the file is not generated."""
    return state.pending == "refused" and state.copy.size > HISTORY_MAX_FILE_BYTES and not selection.is_generated(path)


def expire_unwatched(store: Store, now: float) -> None:
    """Delete the expired rows, other than entries, of a repository that is not being recorded.

    If recording resumes, its scan finds the changed files again.
    """
    store.expire_all_but_entries(now - HISTORY_RETENTION_SECONDS)


def expire_watched(store: Store, now: float) -> None:
    """Delete the expired rows, other than entries, of a repository that is being recorded.

    Rows that describe the repository's current state are kept. They may be old only because the machine was asleep, and
    no scan would follow to create them again.
    """
    present = [worktree.id for worktree in store.worktrees() if os.path.lexists(worktree.root)]
    worktree_tips.renew(store, now)
    # Keep the stored list of stash entries, and the record of what agents have staged in each worktree.
    store.renew_fact(*STASH_LIST, now)
    for worktree in present:
        store.renew_fact(STAGED, str(worktree), now)
    store.expire_all_but_entries(now - HISTORY_RETENTION_SECONDS, watched=present)


def thin(store: Store, now: float | None = None, max_bytes: int = _THINNED_BYTES) -> None:
    """Delete expired entries, and thin out old versions of files.

    The content from before a loss of uncommitted changes is kept for the whole retention period.
    """
    now = now or time.time()
    oldest = now - HISTORY_RETENTION_SECONDS
    pinned = {stored.id for stored in store.prepended_entries() if stored.status and stored.entry.pinned}
    _delete_in_batches(
        store, [Dropped(number) for number in store.ids_of_entries_before(oldest) if number not in pinned]
    )
    _drop_removed_worktrees(store)
    _delete_in_batches(store, list(thinning.superfluous(store.all_entries(), turns.by_agent(store), now)))
    sizes = store.blobs.sizes()
    needed = _needed_blobs(store)
    while sum(sizes.get(blob, 0) for blob in needed) > max_bytes and _drop_oldest_versions(store):
        needed = _needed_blobs(store)
    store.blobs.collect(needed, now - _GRACE_S)
    if 0 < damage.set_aside_at(store.folder) < oldest:
        damage.erase(store.folder)


def expendable_copies(store: Store) -> dict[str, float]:
    """Return the blobs that may be deleted, each with the time of the newest entry that uses it.

    A blob may be deleted unless it preserves uncommitted, lost or stashed changes.
    """
    protecting = _copies_of_files(store)
    used_at: dict[str, float] = {}
    for stored in store.all_entries():
        blobs = _blobs(stored.entry)
        if is_plain_version(stored):
            used_at |= {blob: max(stored.entry.at, used_at.get(blob, 0.0)) for blob in blobs}
        else:
            protecting |= blobs
    return {blob: at for blob, at in used_at.items() if blob not in protecting}


def drop_versions_with(store: Store, blobs: Collection[str], *, before: float) -> None:
    """Delete the plain versions that use one of ``blobs`` and are older than the Unix time ``before``."""
    old = (stored for stored in store.all_entries() if is_plain_version(stored) and stored.entry.at < before)
    _drop_for_room(store, [stored for stored in old if not _blobs(stored.entry).isdisjoint(blobs)])


def collect_copies(store: Store, now: float) -> None:
    """Delete the copies that nothing needs any more."""
    store.blobs.collect(_needed_blobs(store), now - _GRACE_S)


def is_empty(store: Store) -> bool:
    """Return true if everything in the history has expired, including any damaged history kept in its folder."""
    return not store.has_records() and not damage.set_aside_at(store.folder)


def forget_hidden(store: Store, worktree: int, excluded: selection.Exclusions) -> None:
    """Erase the copies that were made of a worktree's files before a rule of Claude Code's sandbox hid them."""
    copied = {path for path, state in store.files(worktree).items() if state.copy.blob}
    if hidden := [*filter(excluded.is_hidden, copied.union(store.latest_paths(worktree, limit=-1)))]:
        forget(store, *hidden)


def forget(store: Store, *within: str) -> Forgotten:
    """Erase every copy of the files or directories ``within``, in all worktrees.

    A file that is still there is copied again when it next changes.
    """
    if not store.writable:
        raise HistoryError(f"the edit history in {store.folder} is read-only here. {texts.outside_sandbox()}")
    began = time.time()
    paths, blobs, targets = set[str](), set[str](), set(within)

    def is_target(path: str) -> bool:
        return not targets.isdisjoint(repo_paths.upwards(path))

    with store.transaction():
        entries = [stored for stored in store.all_entries() if is_target(stored.path)]
        store.delete_entries([stored.id for stored in entries])
        for target in targets:
            parked_lines.forget(store, target)
            clipboard.forget(store, target)
        for stored in entries:
            paths.add(stored.path)
            blobs.update(_blobs(stored.entry))
        for worktree, path, state in list(_states(store)):
            if is_target(path):
                paths.add(path)
                blobs.add(state.copy.blob)
                store.put_file(worktree, path, _without_content(state))
    # Blobs of entries that were thinned out earlier cannot be traced to a path, so delete all unused blobs. First give
    # a concurrent writer time to store the entry for a blob that it has just written.
    time.sleep(_FORGET_GRACE_S)
    store.blobs.collect(_needed_blobs(store), began)
    _erase_remnants(store)
    blobs.discard("")
    twins = {stored.path for stored in store.all_entries() if not blobs.isdisjoint(_blobs(stored.entry))}
    return Forgotten(len(paths), sorted(twins))


def _without_content(state: FileState) -> FileState:
    """Return ``state`` without its blobs and line texts. Its owners remain, for the file as a whole."""
    # The stamp is marked as ``settled`` and the copy as refused, so that the unchanged file is not read and copied
    # again.
    return replace(
        state,
        copy=replace(state.copy, blob=""),
        stamp=replace(state.stamp, settled=True),
        ownership=Ownership(None, state.ownership.owners),
        stored="",
        pending="refused" if state.copy.mode else "",
    )


def _erase_remnants(store: Store) -> None:
    """Erase what is left of deleted entries, since entries contain lines of the files.

    Those lines may survive in SQLite's free pages, in its write-ahead log, and in a damaged database that was kept.
    """
    damage.erase(store.folder)
    if not store.erase_deleted_rows():
        raise HistoryError(f"the edit history in {store.folder} is in use, so not all is erased yet. Try again")


def _drop_oldest_versions(store: Store) -> bool:
    """Delete half of the plain versions: those of ignored files first, then the oldest. Return false if none exist."""
    plain = list(filter(is_plain_version, store.all_entries()))
    plain.sort(key=lambda stored: (not stored.entry.ignored, stored.id))
    _drop_for_room(store, plain[: (len(plain) + 1) // 2])
    return bool(plain)


def _states(store: Store) -> Iterator[tuple[int, str, FileState]]:
    for worktree in store.worktrees_with_files():
        for path, state in store.files(worktree.id).items():
            yield worktree.id, path, state


def _drop_removed_worktrees(store: Store) -> None:
    """Delete the rows of worktrees that no longer exist, once all their records have expired."""
    for worktree in store.worktrees():
        if not os.path.lexists(worktree.root):
            store.delete_worktree_if_unused(worktree.id)


def _drop_for_room(store: Store, entries: Sequence[Stored]) -> None:
    thinning.note_dropped(store, entries)
    _delete_in_batches(store, [Dropped(stored.id) for stored in entries])


def _delete_in_batches(store: Store, entries: Sequence[Dropped]) -> None:
    for start in range(0, len(entries), _DELETE_BATCH):
        if start:
            time.sleep(_BATCH_PAUSE_S)
        batch = entries[start : start + _DELETE_BATCH]
        with store.transaction():
            for successor in {successor.id: successor for _, successor in batch if successor}.values():
                store.put_entry(successor.worktree, successor.path, successor.entry, replaces=successor.id)
            store.delete_entries([dropped.id for dropped in batch])


def _needed_blobs(store: Store) -> set[str]:
    """Return the ids of all blobs that a file's state or an entry refers to."""
    return _copies_of_files(store).union(*(_blobs(stored.entry) for stored in store.all_entries()))


def _copies_of_files(store: Store) -> set[str]:
    return {*(state.copy.blob, state.stored) for _, _, state in _states(store)}


def _blobs(entry: Entry) -> set[str]:
    return {entry.after.blob, entry.before.blob if entry.before else ""}
