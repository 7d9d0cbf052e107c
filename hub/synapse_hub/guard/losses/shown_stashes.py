"""Match changes that were lost with a dropped stash entry to what the user was shown when asked to approve the drop.

The request for approval lists either file names or the ids of stash entries. If it covered the lost file, the loss
counts as approved.
"""

import re
from collections.abc import Sequence

from synapse_git.agents.consent import Topic
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.recording.checkout.stashes import read_commit
from synapse_git.history.storage.file_owners import content_of
from synapse_git.history.storage.records import STASH_DROP
from synapse_git.history.storage.store import Stored
from synapse_git.repo.git_objects import GitObjects
from synapse_hub.watch.repository_history import RepositoryHistory

_OBJECT_ID = re.compile(r"[0-9a-f]{40}|[0-9a-f]{64}")


def ids_for(history: RepositoryHistory, calls: Sequence[RunningCall], lost: Stored) -> list[str]:
    """Return the ids under which the approval requests of ``calls`` may have listed the lost file.

    The list is empty unless the file was lost because a stash entry was dropped.

    Raises: CheckoutError.
    """
    if lost.entry.reason != STASH_DROP:
        return []
    # Unless the entry is `late`, the edit history saw the file go into the stash. A request then lists the file by its
    # name.
    if not lost.entry.late:
        return [lost.path]
    # Otherwise the request could list only the stash entry. That entry must contain exactly this version of the file.
    for watched in history.checkouts():
        if watched.recorder.id == lost.worktree:
            objects = watched.recorder.tree.objects
            return [entry for entry in _shown_entries(calls) if _has_version(objects, entry, lost)]
    return []


def _shown_entries(calls: Sequence[RunningCall]) -> set[str]:
    """Return the object ids that the user was shown when approving ``calls``."""
    # `stakes` are the things that the user has approved. Stash entries are filed under `Topic.OTHER`.
    items = (*call.stakes for call in calls)
    ids = (*item.ids for item in items if item.topic is Topic.OTHER)
    return set(filter(_OBJECT_ID.fullmatch, ids))


def _has_version(objects: GitObjects, entry: str, lost: Stored) -> bool:
    """Return true if the stash entry with the id ``entry`` contains the version of the file that was lost."""
    commit = read_commit(objects, entry)
    if commit is None or lost.entry.before is None:
        return False
    file = commit.entry(objects, lost.path)
    if file is None:
        return False
    content = content_of(objects.read(file.id, HISTORY_MAX_FILE_BYTES), file.mode)
    return content.blob == lost.entry.before.blob
