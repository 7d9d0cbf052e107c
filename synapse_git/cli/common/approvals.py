"""Require the user's approval for a command with which a coding agent would end the protection of others' claims."""

from synapse_git.agents import agent_names, pending_calls, process_calls
from synapse_git.agents.consent import ApprovalItem
from synapse_git.base import texts
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context


def actor(context: Context) -> str:
    """Return who runs the command. If a coding agent gives another name, return the name of its real session."""
    if not agent_names.by_agent(context.env):
        return context.agent
    real_session = agent_names.session_around(context.hub)
    if real_session and real_session != agent_names.session_of(context.agent):
        return real_session
    return context.agent


def require(context: Context, command: str, action: str) -> None:
    """Refuse a coding agent's ``command`` unless the user has approved ``action``, such as "leave the team".

    The user is asked when the agent repeats its call. Raises: Refused.
    """
    if not agent_names.by_agent(context.env):
        return
    tool_call = process_calls.own(context.hub, actor(context))
    item = ApprovalItem(f"synapse-git {command} would {texts.safe(action, most=None)}.", ids=(action,))
    is_approved = pending_calls.has_yes(context.hub, tool_call, item)
    if not is_approved:
        advice = pending_calls.refuse_running(context.hub, tool_call, [item])
        raise output.refused("NOT_OWNER", item.question, advice)
