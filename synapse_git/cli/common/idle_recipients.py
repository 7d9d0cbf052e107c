"""Tell a sender that its message or handoff will not wake the recipient."""

from __future__ import annotations

from synapse_git.agents import agent_tasks, ended_holders
from synapse_git.base import texts
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context


def mention(context: Context, recipient: str) -> None:
    """Say on standard error if ``recipient`` is idle. That is known only of this machine's agents with hooks."""
    task = agent_tasks.of(context.hub, recipient)
    if task and not task.working and not ended_holders.has_ended(context.hub, recipient):
        output.message(f"note: {texts.said(recipient)} is idle, and reads this at its next prompt")
