"""Tell whether a recorded change is one that the person has said yes to."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence

from synapse_git.agents import consent
from synapse_git.agents.consent import ApprovalItem
from synapse_git.agents.running_calls import RunningCall

ApprovedCalls = Callable[[Collection[str], float], Sequence[RunningCall]]
"""Lists the calls of these agents that were running with a yes at that Unix time."""


def is_approved(env: Mapping[str, str], calls: Sequence[RunningCall], done: ApprovalItem, at: float) -> bool:
    """Had a person let one of ``calls`` do what was ``done`` at that Unix time?

    No hook runs between a dialog and its call, so the holder may have gone back to work by then.
    """
    approved = []
    for call in calls:
        if not call.asked_a_program:
            approved += [item for item in call.stakes if not consent.has_worked_since(env, item, until=at)]
    return consent.covers(approved, done)
