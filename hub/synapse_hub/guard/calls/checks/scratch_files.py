"""Tell when an agent is done with its ignored file, such as a commit message. No commit ever takes those lines."""

from __future__ import annotations

from synapse_git.agents import agent_tasks
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.store import FileSet
from synapse_git.repo import git
from synapse_hub.guard.sessions.registry import Sessions, top


def is_done_with(sessions: Sessions, recorder: Recorder, agent: str, path: str) -> bool:
    """Is ``agent`` idle, with all its work committed since it wrote the file or in that turn? Raises: CheckoutError."""
    task = agent_tasks.of(sessions.env, top(agent))
    newest = next(iter(recorder.store.entries_of(recorder.id, path)), None)
    if task is None or newest is None or not sessions.actors.is_idle(agent):
        return False
    for state in recorder.store.files(recorder.id, FileSet.NOT_IGNORED).values():
        if any(writer.may_be(agent) for writer in state.ownership.owners):
            return False
    # Without a commit, the file may be the work itself, like a new key in `.env`.
    since = int(min(newest.entry.at, task.turn_start))
    return bool(git.output(recorder.tree.root, "rev-list", "-1", f"--max-age={since}", "HEAD", "--", ok=(0, 128)))
