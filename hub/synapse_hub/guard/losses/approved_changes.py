"""Decide whether the user had approved a change that the edit history has recorded."""

from collections.abc import Callable, Collection, Mapping, Sequence

from synapse_git.agents import consent
from synapse_git.agents.consent import ApprovalItem
from synapse_git.agents.running_calls import RunningCall

ApprovedCalls = Callable[[Collection[str], float], Sequence[RunningCall]]
"""A function that lists these agents' tool calls that were running with an approval at a given Unix time."""


def is_approved(env: Mapping[str, str], calls: Sequence[RunningCall], done: ApprovalItem, at: float) -> bool:
    """Return true if the user had approved one of ``calls`` to do what was ``done`` at the Unix time ``at``."""
    approved = []
    for call in calls:
        # An approval by a program, given while nobody attended the session, does not count.
        if not call.asked_a_program:
            # `stakes` are the approved items. One about an idle agent's work is void if that agent has worked since the
            # question. This must be checked here, because no hook runs between the user's answer in a dialog and the
            # call.
            approved += [item for item in call.stakes if not consent.has_worked_since(env, item, until=at)]
    return consent.covers(approved, done)
