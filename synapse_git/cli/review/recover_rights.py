"""Keep an agent's `recover` from deleting a file that has passed to another agent.

Reversing an undo deletes a file that the undo had brought back. That counts as no loss, so nobody would be told.
"""

from __future__ import annotations

from synapse_git.agents import agent_names
from synapse_git.agents.known_actors import KnownActors
from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.work.relations import Viewpoint
from synapse_git.cli.common.context import Context
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.versions import Version


def check_deletion(context: Context, store: Store, version: Version) -> None:
    """Refuse if the file has a successor's lines that the calling agent may not remove. Raises: CheckoutError."""
    worktree = store.worktree_at(version.root)
    state = store.file(worktree.id, version.path) if worktree else None
    if state is None or not agent_names.by_agent(context.env):
        return
    agent = agent_names.who(None, context.hub)
    view = Viewpoint(KnownActors(context.hub), agent)
    for successor in filter(None, map(view.successor, state.ownership.owners)):
        if not agent_names.related(successor, agent) and not view.may_act_for(successor, version.root):
            raise CheckoutError(
                f"that would delete it, and it has passed to {texts.said(successor)}. Ask the user to run this command"
            )
