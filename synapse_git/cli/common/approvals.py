"""Require the user's approval for a command with which a coding agent would end the protection of others' claims."""

from synapse_git.agents import agent_names, pending_calls, process_calls
from synapse_git.agents.consent import ApprovalItem
from synapse_git.base import texts
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context


def actor(context: Context) -> str:
    """Return who runs the command. A coding agent that acts under another name is still its session."""
    session = agent_names.session_around(context.hub) if agent_names.by_agent(context.env) else ""
    return context.agent if session in ("", agent_names.session_of(context.agent)) else session


def require(context: Context, command: str, deed: str) -> None:
    """Refuse a coding agent's ``command`` unless the user has approved ``deed``, such as "leave the team".

    The user is asked when the agent repeats its call. Raises: Refused.
    """
    if not agent_names.by_agent(context.env):
        return
    agent = actor(context)
    call = process_calls.own(context.hub, agent)
    item = ApprovalItem(f"synapse-git {command} would {texts.safe(deed, most=None)}.", ids=(deed,))
    if not pending_calls.has_yes(context.hub, call, item):
        raise output.refused("NOT_OWNER", item.question, pending_calls.refuse_running(context.hub, call, [item]))
