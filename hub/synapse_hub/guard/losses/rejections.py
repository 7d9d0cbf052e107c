"""Distinguish an accidental loss of an agent's changes from the user rejecting or correcting them on purpose.

Users reject a change with ``git restore``. Telling the agent to bring the change back would then work against the user.
The typical accident is a save from a stale editor buffer, and such a buffer almost never equals HEAD. This is still a
guess, so ``synapse-git recover`` lists a rejected file too.
"""

from collections import defaultdict
from collections.abc import Sequence

from synapse_git.agents import agent_tasks
from synapse_git.history.recording.losses.rewinds import REWIND
from synapse_git.history.recovery import stale_saves
from synapse_git.history.recovery.losses import Loss
from synapse_git.history.storage.records import STASH_DROP
from synapse_git.history.storage.store import Stored
from synapse_git.repo import git, index_rows, uncommitted
from synapse_hub.guard.sessions.notice_kinds import LossView
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.watch.repository_history import RepositoryHistory


def intended_entries(
    history: RepositoryHistory, sessions: Sessions, loss: Loss, listeners: Sequence[str]
) -> dict[LossView, list[Stored]]:
    """Return the entries of ``loss`` that the user intended, grouped into ``rejected`` files and ``corrected`` lines.

    The other entries may be accidents, such as a discard while an agent is working, or a save from a stale buffer.
    ``listeners`` are the running agents whose changes were lost.

    Raises: CheckoutError.
    """
    intended = defaultdict[LossView, list[Stored]](list)
    # A writer without agents is the user. Only what the user has done to the files can be a rejection or a correction.
    if loss.writer.agents or loss.reason == STASH_DROP:
        return intended
    reset_ids = {stored.id for stored in _resets_to_head_or_index(loss.root, loss.entries)}
    was_idle = _was_idle(history, sessions, loss, listeners)
    for stored in loss.entries:
        # The file was reset, emptied or deleted.
        if stored.id in reset_ids or not stored.entry.after.size:
            if was_idle:
                intended["rejected"].append(stored)
        elif not stale_saves.may_be_stale(history.store, stored):
            intended["corrected"].append(stored)
    return intended


def _was_idle(history: RepositoryHistory, sessions: Sessions, loss: Loss, listeners: Sequence[str]) -> bool:
    """Return true if all ``listeners`` were idle at the time of ``loss``, and no agent's tool call was running."""
    began = min(stored.entry.at for stored in loss.entries)
    for name in listeners:
        task = agent_tasks.of(sessions.env, name)
        if task is None or task.working or task.since > began:
            return False
    # A `follow_up` is not a tool call, but the time after one in which the user's hooks may format its files.
    return not history.calls.open(lambda call: call.began <= began and not call.follow_up)


def rewound(root: str, agent: str, entries: Sequence[Stored]) -> list[str]:
    """Return the files whose last change in ``entries`` is a rewind of the agent's work exactly to HEAD or the index.

    In a rewind, the agent program restores files to a checkpoint, as for ``/rewind``. That is not a loss. But a manual
    discard by the user looks the same, and after a discard the agent still believes that its changes exist.
    """
    latest = {stored.path: stored for stored in entries}.values()
    rewinds = [stored for stored in latest if stored.entry.reason == REWIND and stored.entry.writer.agents == (agent,)]
    return sorted(stored.path for stored in _resets_to_head_or_index(root, rewinds))


def _resets_to_head_or_index(root: str, entries: Sequence[Stored]) -> list[Stored]:
    """Return the entries that left their file equal to its version in HEAD or in the index."""
    # A `clean` entry has left its file equal to HEAD, so the index need not be read for it.
    staged = _staged_blobs(root, [stored.path for stored in entries if not stored.entry.clean])
    return [stored for stored in entries if stored.entry.clean or (stored.path, stored.entry.after.blob) in staged]


def _staged_blobs(root: str, paths: Sequence[str]) -> set[tuple[str, str]]:
    """Return a ``(path, blob id)`` pair for each of the paths that is in the index."""
    if not paths:
        return set()
    try:
        listed = uncommitted.ask(root, ["ls-files", "--stage", "-z", "--", *uncommitted.specs(paths)])
    except git.GitFailed:  # the worktree is gone
        return set()
    return {(row.path, row.id) for row in index_rows.parse(listed)}
