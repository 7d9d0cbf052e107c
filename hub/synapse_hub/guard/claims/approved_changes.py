"""Tell whether a recorded change is one that the person has said yes to."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence

from synapse_git.agents import consent
from synapse_git.agents.consent import Degree
from synapse_git.agents.running_calls import RunningCall
from synapse_hub.guard.sessions.registry import top

ApprovedCalls = Callable[[Collection[str], float], Sequence[RunningCall]]
"""Lists the calls of these agents that were running with a yes at that Unix time."""


def is_approved(calls: Sequence[RunningCall], holder: str, degree: Degree, root: str, path: str) -> bool:
    """Has a person let one of ``calls`` do that much to the work of ``holder`` in this file?"""
    needed = consent.about_work(top(holder), degree, root, ())
    for call in calls:
        if not call.asked_a_program and any(stake.reaches(needed) and path in stake.paths for stake in call.stakes):
            return True
    return False
