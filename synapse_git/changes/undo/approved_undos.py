"""An agent's undo of an idle agent's changes, which needs the person's yes."""

from __future__ import annotations

from collections.abc import Mapping

from synapse_git.agents import agent_names, consent, pending_calls
from synapse_git.agents.consent import Degree
from synapse_git.changes.undo.request import Request


def is_approved(env: Mapping[str, str], root: str, request: Request) -> bool:
    """Has the running call a yes to discarding all of that writer's uncommitted work in the checkout at ``root``?"""
    if not request.actor or request.committed:
        return False
    needed = consent.about_work(request.writer.partition(agent_names.SUBAGENT)[0], Degree.DISCARD, root, ())
    return any(stake.lasts and stake.reaches(needed) for stake in pending_calls.approved(env, request.actor))
