"""Tell a change that the person has rejected from a loss."""

from __future__ import annotations

from collections.abc import Sequence

from synapse_git.agents import agent_tasks
from synapse_git.base import repo_paths
from synapse_git.history.recording.losses.rewinds import REWIND
from synapse_git.history.recovery.losses import Loss
from synapse_git.history.storage.records import STASH_DROP
from synapse_git.history.storage.store import Stored
from synapse_git.repo import git, uncommitted
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.watch.repository_history import RepositoryHistory


def rejected(history: RepositoryHistory, sessions: Sessions, loss: Loss, listeners: Sequence[str]) -> list[Stored]:
    """The entries of ``loss`` that put a file back exactly to HEAD or the index, while no agent could have done it.

    ``listeners``: the live agents whose work it was. They must have been idle. Raises: CheckoutError.
    """
    if loss.writer.agents or not listeners or loss.reason == STASH_DROP:
        return []
    began = min(stored.entry.at for stored in loss.entries)
    for name in listeners:
        task = agent_tasks.of(sessions.env, name)
        if task is None or task.working or task.since > began:
            return []
    if history.calls.open(lambda call: call.began <= began and not call.follow_up):
        return []
    return _put_back(loss.root, loss.entries)


def rewound(root: str, agent: str, entries: Sequence[Stored]) -> list[str]:
    """The files whose last change among ``entries`` is a rewind of ``agent``'s work exactly to HEAD or the index.

    That is no loss, but a discard by hand looks the same, and the agent still remembers its changes then.
    """
    latest = {stored.path: stored for stored in entries}.values()
    rewinds = [stored for stored in latest if stored.entry.reason == REWIND and stored.entry.writer.agents == (agent,)]
    return sorted(stored.path for stored in _put_back(root, rewinds))


def _put_back(root: str, entries: Sequence[Stored]) -> list[Stored]:
    staged = _staged_blobs(root, [stored.path for stored in entries if not stored.entry.clean])
    return [stored for stored in entries if stored.entry.clean or (stored.path, stored.entry.after.blob) in staged]


def _staged_blobs(root: str, paths: Sequence[str]) -> set[tuple[str, str]]:
    """Each of these paths that the index has, with its blob."""
    if not paths:
        return set()
    try:
        listed = uncommitted.ask(root, ["ls-files", "--stage", "-z", "--", *uncommitted.specs(paths)])
    except git.GitFailed:  # the worktree is gone
        return set()
    rows = (repo_paths.from_bytes(row).partition("\t") for row in listed.split(b"\0")[:-1])
    return {(path, fields.split()[1]) for fields, _, path in rows}
