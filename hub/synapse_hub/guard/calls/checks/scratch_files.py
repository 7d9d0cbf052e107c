"""Tell when an agent is done with its ignored file, such as a commit message. No commit ever takes those lines."""

from __future__ import annotations

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.agents.agent_names import session_of
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage import makers, selection
from synapse_git.history.storage.store import FileSet
from synapse_hub.guard.sessions.registry import Sessions


def is_done_with(sessions: Sessions, recorder: Recorder, agent: str, path: str) -> bool:
    """Is ``agent`` idle, with all its work committed since it wrote the file or in that turn? Raises: CheckoutError."""
    if selection.is_settings(path):  # the committed code needs its new key in `.env`
        return False
    task = agent_tasks.of(sessions.env, session_of(agent))
    newest = next(iter(recorder.store.entries_of(recorder.id, path)), None)
    if task is None or newest is None or not sessions.actors.is_idle(agent):
        return False
    for state in recorder.store.files(recorder.id, FileSet.NOT_IGNORED).values():
        if any(writer.may_be(agent) for writer in state.ownership.owners):
            return False
    # Without a commit of its own, the file may be the work itself, like a plan.
    commits = makers.commits_since(recorder.store, min(newest.entry.at, task.turn_start))
    key = sessions.actors.key_of(session_of(agent))
    return any(agent_names.related(maker.agent, agent) or key in maker.partners for maker in commits.values())
