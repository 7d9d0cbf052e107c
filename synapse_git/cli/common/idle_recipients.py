"""Tell a sender that its message or handoff will not wake the recipient."""

from synapse_git.base import texts
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.client.hub_actors import HubActors


def mention(context: Context, recipient: str) -> None:
    """Print a note if ``recipient`` is idle. That is known only for agents on this machine that have hooks."""
    if HubActors(context.hub).is_idle(recipient):
        output.message(f"note: {texts.safe(recipient)} is idle, and reads this at its next prompt")
