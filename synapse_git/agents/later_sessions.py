"""Which session may act on the work that an ended one has left."""

from __future__ import annotations

import os
from collections.abc import Mapping

from synapse_git.agents import agent_names
from synapse_git.agents.agent_names import OVER, SUBAGENT, AgentSession


def has_preceded(name: str, later: AgentSession, known: Mapping[str, AgentSession]) -> bool:
    """Had the session ``name`` ended when ``later`` began? A chosen name keeps its work, since it comes back."""
    if not agent_names.is_session(name):
        return False
    earlier = known.get(name)
    if earlier is None:
        return True
    ran_beside = (later.first_id or later.id) in earlier.beside
    return earlier.pid == OVER and earlier.written <= later.began and not ran_beside


def may_act_for(agent: str, writer: str, root: str, env: Mapping[str, str]) -> bool:
    """May ``agent`` commit and undo the changes of ``writer`` in the checkout at ``root``?

    It may for itself and its subagents, and in a checkout of its own for a session that has preceded it.
    """
    if writer == agent or agent_names.acts_for(agent, writer):
        return True
    known = {session.name: session for session in agent_names.sessions(env)}
    later = known.get(agent.partition(SUBAGENT)[0])
    if later is None or os.path.realpath(root) not in map(os.path.realpath, (*later.places, *later.made)):
        return False
    return has_preceded(writer.partition(SUBAGENT)[0], later, known)
