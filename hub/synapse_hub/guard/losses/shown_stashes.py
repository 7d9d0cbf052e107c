"""Match the work that a dropped stash entry has taken with what a question has shown."""

from __future__ import annotations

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
    """List the ids that stand for ``lost`` in the questions of ``calls``; none unless it went with a stash entry.

    Raises: CheckoutError.
    """
    if lost.entry.reason != STASH_DROP:
        return []
    if not lost.entry.late:  # the history saw the file go into the stash, so a question has its name
        return [lost.path]
    # The question could name only the entry. That must have exactly this version of the file.
    for watched in history.checkouts():
        if watched.recorder.id == lost.worktree:
            objects = watched.recorder.tree.objects
            return [entry for entry in _shown_entries(calls) if _has_version(objects, entry, lost)]
    return []


def _shown_entries(calls: Sequence[RunningCall]) -> set[str]:
    entries: set[str] = set()
    for call in calls:
        for item in call.stakes:
            if item.topic is Topic.OTHER:
                entries.update(filter(_OBJECT_ID.fullmatch, item.ids))
    return entries


def _has_version(objects: GitObjects, entry: str, lost: Stored) -> bool:
    commit = read_commit(objects, entry)
    if commit is None or lost.entry.before is None:
        return False
    file = commit.entry(objects, lost.path)
    if file is None:
        return False
    content = content_of(objects.read(file.id, HISTORY_MAX_FILE_BYTES), file.mode)
    return content.blob == lost.entry.before.blob
