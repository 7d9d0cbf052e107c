"""Inspect a "problem document", the dictionary that says why the claims do not allow a change.

This module does no I/O.
"""

from collections.abc import Mapping
from typing import Any

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.errors import EXIT_REFUSED, Refused

# A problem document, as the hub's HTTP routes return it. It is empty if the change is allowed.
Problem = dict[str, Any]

# A key that only the guard adds. Its value is a command that waits for the file and then claims it.
RESERVE = "reserve"
# Another key that only the guard adds. It is set if there was no verdict, and a policy made that a refusal.
_BY_POLICY = "by_policy"


def by_policy(problem: Problem) -> Problem:
    """Mark a missing verdict as the definite refusal that ``synapse.guard.ownerDown`` has made of it."""
    return problem | {_BY_POLICY: True}


def lacks_verdict(problem: Mapping[str, Any]) -> bool:
    """Return true if there was no verdict, as when the hub that grants the project's claims is unreachable."""
    return Refused(dict(problem)).exit_status != EXIT_REFUSED


def is_decided(problem: Mapping[str, Any]) -> bool:
    """Return true if the problem is a definite refusal, by the claims or by a policy."""
    return _BY_POLICY in problem or not lacks_verdict(problem)


def explicit_conflicts(problem: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the conflicts with claims that somebody asked for, as opposed to those taken by an edit."""
    conflicts = problem.get("conflicts") or ()
    return [conflict for conflict in conflicts if ClaimKind.of(conflict["task_id"]) is not ClaimKind.AUTOMATIC]
