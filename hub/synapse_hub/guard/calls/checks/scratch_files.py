"""Decide when an agent is done with an ignored file that it wrote, such as a draft of a commit message.

An agent's lines are normally protected until they are committed. Lines in an ignored file are never committed, so their
protection has to end in another way.
"""

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.agents.agent_names import session_of
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage import makers, selection
from synapse_git.history.storage.store import FileSet
from synapse_hub.guard.sessions.registry import Sessions


def is_done_with(sessions: Sessions, recorder: Recorder, agent: str, path: str) -> bool:
    """Return true if ``agent`` no longer needs the ignored file ``path``. Raises: CheckoutError.

    The agent must be idle, and have no uncommitted changes in files that are not ignored. It must also have made a
    commit since the file was last written, or in its latest turn (its work on one prompt).
    """
    # A settings file stays in use after the commit: the committed code may need the agent's new key in `.env`.
    if selection.is_settings(path):
        return False
    task = agent_tasks.of(sessions.env, session_of(agent))
    newest = next(iter(recorder.store.entries_of(recorder.id, path)), None)
    if task is None or newest is None or not sessions.actors.is_idle(agent):
        return False
    for state in recorder.store.files(recorder.id, FileSet.NOT_IGNORED).values():
        if any(writer.may_be(agent) for writer in state.ownership.owners):
            return False
    # If the agent has committed nothing, the file may itself be the result of its task, such as a plan.
    commits = makers.commits_since(recorder.store, min(newest.entry.at, task.turn_start))
    key = sessions.actors.key_of(session_of(agent))
    # A commit counts if the agent, its session or its subagent made it. So does a joint commit that includes its
    # changes.
    return any(agent_names.related(maker.agent, agent) or key in maker.partners for maker in commits.values())
