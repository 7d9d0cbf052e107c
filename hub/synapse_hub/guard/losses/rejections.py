"""Tell a change that the person has rejected or corrected from a loss.

People reject a change with ``git restore``, and telling the agent to bring it back would work against them. A stale
editor buffer almost never equals HEAD. It is still a guess, so `recover` lists the file.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from synapse_git.agents import agent_tasks
from synapse_git.base import repo_paths
from synapse_git.history.recording.losses.rewinds import REWIND
from synapse_git.history.recovery import stale_saves
from synapse_git.history.recovery.losses import Loss
from synapse_git.history.storage.records import STASH_DROP
from synapse_git.history.storage.store import Stored
from synapse_git.repo import git, uncommitted
from synapse_hub.guard.sessions.notice_kinds import LossView
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.watch.repository_history import RepositoryHistory


def intended_entries(
    history: RepositoryHistory, sessions: Sessions, loss: Loss, listeners: Sequence[str]
) -> dict[LossView, list[Stored]]:
    """The entries of ``loss`` that the person has meant: ``rejected`` files, and ``corrected`` lines.

    The others may be accidents: a discard during a turn, or a save from a stale buffer.
    ``listeners``: the live agents whose work it was. Raises: CheckoutError.
    """
    found = defaultdict[LossView, list[Stored]](list)
    if loss.writer.agents or loss.reason == STASH_DROP:
        return found
    reset = {stored.id for stored in _put_back(loss.root, loss.entries)}
    was_idle = _was_idle(history, sessions, loss, listeners)
    for stored in loss.entries:
        if stored.id in reset or not stored.entry.after.size:
            if was_idle:
                found["rejected"].append(stored)
        elif not stale_saves.may_be_stale(history.store, stored):
            found["corrected"].append(stored)
    return found


def _was_idle(history: RepositoryHistory, sessions: Sessions, loss: Loss, listeners: Sequence[str]) -> bool:
    """Were ``listeners`` between turns at the time of ``loss``, and did no agent's call run?"""
    began = min(stored.entry.at for stored in loss.entries)
    for name in listeners:
        task = agent_tasks.of(sessions.env, name)
        if task is None or task.working or task.since > began:
            return False
    return not history.calls.open(lambda call: call.began <= began and not call.follow_up)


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
