"""Record the uncommitted changes that are lost when a stash entry is dropped.

When `git stash` removes changes from a file, the history notes them as stashed, not as lost. After `git stash drop`
they may exist nowhere, so the history entries have to be updated.
"""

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
    """Mark as lost the changes that existed only in the stash entries whose ids are in ``dropped``.

    The caller must first let the recorder catch up with the checkout's files. `git stash pop` drops an entry too, and
    the changes that it has put back into the files would otherwise count as lost.
    """
    store = recorder.store
    # The empty string says that no previous HEAD is known.
    survival = Survival(recorder.tree, "", recorder.head)
    other_files = OtherFiles(store, recorder.id)
    for removal in store.stashed_removals(recorder.id):
        if removal.entry.stash not in dropped:
            continue
        # A change is not lost if it is in another stash entry, in a commit, or in another file.
        stash, (stashed, lost) = survival.in_stash(removal.path, removal.entry.stashed)
        lost = survival.not_committed(removal.path, lost, _version_before_stash(survival, removal), removal.entry.at)
        lost = other_files.not_copied(removal.path, lost)
        if (state := store.file(recorder.id, removal.path)) and not state.copy.mode:
            # The file has been deleted or moved. Lines that the stashed change had removed are gone from the file
            # anyway, so only added lines can be lost.
            lost = [replace(hunk, removed=()) for hunk in lost if hunk.added]
        entry = replace(removal.entry, stash=stash, stashed=tuple(stashed), lost=(*removal.entry.lost, *lost))
        if lost and cause.call and cause.call == entry.call:
            # The same tool call has stashed the changes and dropped the stash entry. Record a plain discard, which is
            # also the result when the recorder does not run between the two commands.
            entry = replace(entry, moved="")
        elif lost:
            entry = replace(entry, at=time.time(), writer=cause.writer, call=cause.call, reason=STASH_DROP)
        # ``removal`` keeps the entry open for `recover`. It is cleared if the changes are neither stashed nor lost.
        store.put_entry(
            removal.worktree, removal.path, replace(entry, removal=bool(stash or entry.lost)), replaces=removal.id
        )


def _version_before_stash(survival: Survival, removal: Stored) -> Counter[bytes]:
    """Return the lines of the committed version that the stashed changes were made to."""
    try:
        return survival.base_of_stash(removal.entry.stash, removal.path)
    except git.GitFailed:  # the dropped commit was pruned
        return Counter()
