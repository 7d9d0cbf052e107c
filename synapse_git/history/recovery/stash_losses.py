"""Record the work that is lost when a stash entry is dropped."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Collection

from msgspec.structs import replace

from synapse_git.history.lines.writers import Cause
from synapse_git.history.recording.losses.other_files import OtherFiles
from synapse_git.history.recording.losses.survival import Survival
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.records import STASH_DROP
from synapse_git.history.storage.store import Stored
from synapse_git.repo import git


def record(recorder: Recorder, dropped: Collection[str], cause: Cause) -> None:
    """Record as lost what survived only in the stash entries ``dropped``.

    The checkout must have been synced since they were dropped, or the work of a pop would count as lost.
    """
    store = recorder.store
    survival = Survival(recorder.tree, "", recorder.head)
    others = OtherFiles(store, recorder.id)
    for one in store.stashed_removals(recorder.id):
        if one.entry.stash not in dropped:
            continue
        stash, (stashed, lost) = survival.in_stash(one.path, one.entry.stashed)
        lost = survival.not_committed(one.path, lost, _base(survival, one), one.entry.at)
        lost = others.not_copied(one.path, lost)
        if (state := store.file(recorder.id, one.path)) and not state.copy.mode:
            # The file is deleted or moved, so the lines that the entry removed are gone from it too.
            lost = [replace(hunk, removed=()) for hunk in lost if hunk.added]
        entry = replace(one.entry, stash=stash, stashed=tuple(stashed), lost=(*one.entry.lost, *lost))
        if lost and cause.call and cause.call == entry.call:
            # One call has stashed and dropped it. That is a discard, as it is if no pass falls between the two.
            entry = replace(entry, moved="")
        elif lost:
            entry = replace(entry, at=time.time(), writer=cause.writer, call=cause.call, reason=STASH_DROP)
        store.put_entry(one.worktree, one.path, replace(entry, removal=bool(stash or entry.lost)), replaces=one.id)


def _base(survival: Survival, one: Stored) -> Counter[bytes]:
    try:
        return survival.base_of_stash(one.entry.stash, one.path)
    except git.GitFailed:  # the dropped commit was pruned
        return Counter()
