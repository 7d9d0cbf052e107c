"""Keep an agent's `recover` from removing lines that now belong to another agent.

Reversing an undo removes the lines that the undo had brought back. By then another agent may have received those lines,
for example by taking over the task. The removal does not count as a loss, so nobody would be notified.
"""

from synapse_git.agents import agent_names
from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.uncommitted.relations import Viewpoint
from synapse_git.changes.undo.request import UndoRequest
from synapse_git.cli.common.context import Context
from synapse_git.client.hub_actors import HubActors
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.versions import Version


def check_write(context: Context, store: Store, version: Version) -> None:
    """Refuse to let an agent reverse an undo if the undone writer's lines in the file now belong to another agent.

    Raises: CheckoutError.
    """
    if not version.stored or not version.was_undone:
        return
    worktree = store.worktree_at(version.root)
    state = store.file(worktree.id, version.path) if worktree else None
    if state is None or not agent_names.by_agent(context.env):
        return
    agent = agent_names.who(None, context.hub)
    view = Viewpoint(HubActors(context.hub), agent)
    # This request is never run. It only selects the writers whose lines the undo removed.
    undone = UndoRequest(version.stored.entry.undone_writer)
    for writer in filter(undone.selects, state.ownership.owners):
        # The successor is the agent that has received the writer's lines, or ''. The caller may remove them if it is
        # that agent, its session or its subagent (`related`), or if it may commit and undo for that agent.
        successor = view.successor(writer)
        if successor and not agent_names.related(successor, agent) and not view.may_act_for(successor, version.root):
            raise CheckoutError(
                f"that would reverse an undo, and the work in this file has passed to {texts.safe(successor)}. "
                "Ask the user to run this command"
            )
