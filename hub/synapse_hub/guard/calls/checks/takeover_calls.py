"""Ask the user for approval before an agent runs `synapse-git adopt NAME --take-over`.

The hub checks for the approval again when the command runs. So a spelling that is not recognised here is refused then.
"""

from collections.abc import Iterator, Sequence

from synapse_git.agents.consent import ApprovalItem
from synapse_hub.core.refusals import Rejected
from synapse_hub.guard.rules.commands import own_commands
from synapse_hub.guard.sessions.takeover_consent import TakeoverConsent
from synapse_hub.shell.model.command import ShellCommand
from synapse_hub.shell.model.options import arguments


def questions(consent: TakeoverConsent, agent: str, commands: Sequence[ShellCommand]) -> Iterator[ApprovalItem]:
    """Yield a question for each takeover among ``commands`` that needs the user's approval."""
    for own_call in filter(None, map(own_commands.own_call, commands)):
        # The string lists the options that take a value.
        parsed = arguments(own_call.words, "C agent hub to")
        if not parsed.has("take-over") or parsed.has("h", "help", "to"):
            continue
        match parsed.operands:
            case ["adopt", str(name)]:
                try:
                    question = consent.question(agent, name)
                except Rejected:
                    # The command will fail and explain why, so there is no point in asking the user.
                    continue
                if question:
                    yield question
