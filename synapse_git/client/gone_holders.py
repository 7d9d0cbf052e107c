"""Tell a person how to free a claim whose holder may be gone.

`ended_holders` covers the sessions of this machine, whose end we can see. Only a colleague's own machine knows whether
her agent still runs, and a crashed agent answers no message.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from synapse_git.agents import agent_names
from synapse_git.base import texts


def advice(conflicts: Iterable[Mapping[str, Any]]) -> list[str]:
    """Return a line for each claim whose holder has long been inactive, or may be gone without our knowing.

    That is so on another machine, and for a claim that lasts until a merge, which may never come. An edit's claim ends
    with its agent, but not if the whole machine has stopped. A running command's claim has a short lease.
    """
    lines = []
    for conflict in conflicts:
        # A holder on another machine is named MACHINE/AGENT, and a subagent of this machine SESSION/AGENT.
        first, slash, _ = conflict["owner"].partition("/")
        is_elsewhere = bool(slash) and not agent_names.is_session(first)
        is_lasting = not texts.ends_with_command(conflict)
        if conflict.get("quiet_s") or conflict.get("until_merged") or (is_elsewhere and is_lasting):
            lines.append(texts.takeover(conflict))
    return lines
