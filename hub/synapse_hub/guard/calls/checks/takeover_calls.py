"""Ask the person before `synapse-git adopt NAME --take-over` runs.

The hub checks the yes again when the command arrives, so a form that is not recognised here is refused there.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from synapse_git.agents.consent import ApprovalItem
from synapse_hub.core.refusals import Rejected
from synapse_hub.guard.rules.commands import own_commands
from synapse_hub.guard.sessions.takeover_consent import TakeoverConsent
from synapse_hub.shell.model.command import ShellCommand
from synapse_hub.shell.model.options import arguments


def questions(consent: TakeoverConsent, agent: str, commands: Sequence[ShellCommand]) -> Iterator[ApprovalItem]:
    """A question for each takeover among ``commands`` that needs a yes."""
    for called in filter(None, map(own_commands.own_call, commands)):
        given = arguments(called.words, "C agent hub to")
        if not given.has("take-over") or given.has("h", "help", "to"):
            continue
        match given.operands:
            case ["adopt", str(name)]:
                try:
                    question = consent.question(agent, name)
                except Rejected:  # the command says why, and nobody is asked in vain
                    continue
                if question:
                    yield question
