"""Handle the Git-ignored files that an agent created, destroyed or overwrote in the turns being undone.

A "turn" is the agent's work on one prompt. Say the user's `.env` had `KEY=mine`, and a turn made it `KEY=test`. The
undo restores `KEY=mine` from the edit history. But if the user has edited `.env` since, the undo leaves the file, and
only reports it as `Updated`, with the time of the earlier copy. Ignored files are never undone line by line. Start at
`added_to`.

The history has an `Entry` for each change, with the file's versions ``before`` and ``after`` it. A version has the id
of its content in ``blob``. Its ``mode`` is 0 if there was no file.
"""

import os
from collections.abc import Collection
from dataclasses import replace

from synapse_git.changes.turns import changed_databases
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, matches
from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
from synapse_git.changes.undo.model.drafts import Draft
from synapse_git.changes.undo.model.steps import TimeSpan, UndoStep, load
from synapse_git.changes.undo.request import KeptChange, Updated
from synapse_git.history.recovery import databases
from synapse_git.history.storage import versions
from synapse_git.history.storage.records import Entry, EntryKind
from synapse_git.history.storage.store import Stored


def _overwritten(work: CheckoutChanges, chosen: ChosenTurns, pathspecs: Collection[str]) -> dict[str, list[Stored]]:
    """Return, by path, the history of each ignored file that the turns overwrote and had not created themselves.

    A turn that overwrites the user's `.env` counts. A turn that creates `.env` and then rewrites it does not, unless
    somebody else wrote the file in between. Each history begins with the first entry in which the turns took something
    out of the file.
    """
    first_ids: dict[str, int] = {}
    # For each file that the turns created, the id of their latest entry, as long as nobody else wrote in between.
    latest_own_ids: dict[str, int] = {}
    for stored in chosen.entries:
        entry, path = stored.entry, stored.path
        is_own = entry.writer.may_be(chosen.agent) and entry.writer.how != "git" and entry.kind is not EntryKind.UNDO
        if stored.worktree != work.worktree or not (is_own and entry.ignored and matches(path, pathspecs)):
            continue
        creates_file = not (entry.before and entry.before.mode)
        previous = work.store.entry_before(stored) if path in latest_own_ids else None
        if creates_file or (previous and previous.id == latest_own_ids[path]):
            latest_own_ids[path] = stored.id
        elif not entry.is_disposable:
            # The replaced content is worth restoring: it was neither generated, nor a sandbox's placeholder.
            first_ids.setdefault(path, stored.id)
    return {path: work.store.entries_from(work.worktree, path, first_ids[path]) for path in sorted(first_ids)}


def created(work: CheckoutChanges, chosen: ChosenTurns, pathspecs: Collection[str]) -> set[str]:
    """List the ignored files that the turns created and that still exist, without caches and build output."""
    first_entries: dict[str, Entry] = {}
    for stored in chosen.entries:
        if stored.worktree == work.worktree and matches(stored.path, pathspecs):
            first_entries.setdefault(stored.path, stored.entry)
    paths = set()
    for path, entry in first_entries.items():
        # A `late` entry only adds the delayed copy of an earlier change. `base` is set if HEAD had the file.
        is_new = not (entry.late or entry.base or (entry.before and entry.before.mode))
        if is_new and entry.writer.may_be(chosen.agent) and not entry.is_disposable:
            state = work.store.file(work.worktree, path)
            if state and state.ignored and state.copy.mode:
                paths.add(path)
    return paths


def added_to(work: CheckoutChanges, chosen: ChosenTurns, pathspecs: Collection[str], draft: Draft) -> Draft:
    """Return ``draft``, the undo as planned so far, with the ignored files that the turns overwrote.

    Each such file gets a step that restores it, or is reported in ``draft.ignored``. If its earlier content was not
    kept, it is reported as a failure in ``draft.left``.

    Raises: CheckoutError.
    """
    updated, steps, spans, left = [], dict(draft.steps), dict(draft.earlier), list(draft.left)
    for path, history in _overwritten(work, chosen, pathspecs).items():
        first = history[0].entry
        # `state` is the history's record of the file as it is now, if it has one.
        earlier, state = first.before, work.store.file(work.worktree, path)
        # The draft may already have the file, if it was ignored for only a part of the turn.
        if earlier is None or path in draft.steps:
            continue
        # The file already has its earlier content again.
        if state and state.copy.blob and (state.copy.mode, state.copy.blob) == (earlier.mode, earlier.blob):
            continue
        # An SQLite database must be restored together with its log: an earlier app.db beside today's app.db-wal would
        # be corrupt. Only `synapse-git recover` restores both. `log_copied_at` is 0 if there was no log then.
        lost = versions.before(work.store, work.tree.root, history[0])
        log_copied_at = databases.logged_at(work.store, lost, max(chosen.start, earlier.at))
        has_log = log_copied_at or databases.standing_logs(lost.full)
        is_state_known = state.ignored if state else not os.path.lexists(work.tree.full(path))
        if has_log or not is_state_known or not _only_turns_destroyed(chosen, history):
            # Leave the file, and tell the user the time of the copy to recover. 0 means that there is no copy.
            has_copy = work.store.blobs.is_intact(earlier.blob)
            updated.append(Updated(path, max(earlier.at, log_copied_at) if has_copy else 0.0))
        elif target := load(work, earlier):
            steps[path] = UndoStep(path, state, target, raw=True)
            spans[path] = TimeSpan(0.0, first.at)
        else:
            detail = "the turn destroyed this ignored file, and the history has no copy of its last content"
            left.append(KeptChange(path, "failed", detail=detail))
    handled = {*steps, *(kept_change.path for kept_change in left)}
    updated = _with_databases(work, chosen, pathspecs, updated, handled)
    return replace(draft, steps=steps, earlier=spans, left=left, ignored=updated)


def _with_databases(
    work: CheckoutChanges,
    chosen: ChosenTurns,
    pathspecs: Collection[str],
    updated: list[Updated],
    handled: Collection[str],
) -> list[Updated]:
    """Return ``updated`` with a report for each ignored database that the turns changed, except those in ``handled``.

    A turn may have written only app.db-wal, and app.db is still reported. If app.db has a report already, the new one
    replaces it, because the time to which a database can be recovered also depends on its log.
    """
    own_entries = []
    for stored in chosen.entries:
        if stored.worktree == work.worktree and stored.entry.writer.may_be(chosen.agent):
            own_entries.append(stored)
    changed = changed_databases.changes_by_path(work.store, own_entries)
    reports = [file for file in updated if file.path not in changed]
    for path, changes in changed.items():
        if path in handled or not matches(path, pathspecs):
            continue
        if recovery := changed_databases.way_back(work.store, path, changes, chosen.start):
            reports.append(Updated(path, recovery.at, recovery.is_outdated))
    return sorted(reports, key=lambda file: file.path)


def _only_turns_destroyed(chosen: ChosenTurns, history: list[Stored]) -> bool:
    """Return true if the file's content was destroyed, and no change remains in it but those of the chosen turns."""
    only_turns_wrote = all(chosen.includes(stored) or _is_undo_or_undone(stored, history) for stored in history)
    return only_turns_wrote and any(_destroys(stored.entry) for stored in history)


def _is_undo_or_undone(stored: Stored, history: list[Stored]) -> bool:
    """Return true if the change is an undo, or if a later undo has restored a version from before it.

    Turn 2 wrote `KEY=b`, turn 3 wrote `KEY=c`, and turn 3 was undone. Neither turn 3 nor its undo keeps the undo of
    turn 2 from restoring the file.
    """
    undos = (later.entry for later in history if later.id > stored.id and later.entry.kind is EntryKind.UNDO)
    earlier_blobs = {older.entry.before.blob for older in history if older.id <= stored.id and older.entry.before}
    return stored.entry.kind is EntryKind.UNDO or any(undo.after.blob in earlier_blobs for undo in undos)


def _destroys(entry: Entry) -> bool:
    """Return true if the change destroyed content, so that the undo should restore the file."""
    if entry.writer.how == "background" and entry.after.mode:
        # The file changed while a background job ran. The user may have saved it, as with `.env` while a dev server
        # runs.
        return False
    # A server may write its own data to dev.db while the agent runs `make`. The writer is then only a guess. So restore
    # the file only if it was removed, if somebody's changes were lost (``victims``), or if the writer is certain.
    return entry.kind is not EntryKind.UNDO and (entry.removal or bool(entry.victims) or not entry.writer.is_guess)
