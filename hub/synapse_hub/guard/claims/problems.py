"""Read a problem document, which says what the claims have against a change. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.errors import EXIT_REFUSED, Refused

# A problem document, as the routes return it. Empty if nothing stands against a change.
Problem = dict[str, Any]

# A key that only the guard adds: the command that waits for the file and claims it.
RESERVE = "reserve"
# Another such key: a policy has turned doubt into a no.
_BY_POLICY = "by_policy"


def by_policy(problem: Problem) -> Problem:
    """Turn a missing verdict into the refusal that ``synapse.guard.ownerDown`` asks for."""
    detail = f"{problem['detail']}. The setting synapse.guard.ownerDown forbids changes while the owner is down"
    return problem | {"detail": detail, _BY_POLICY: True}


def lacks_verdict(problem: Mapping[str, Any]) -> bool:
    """Could nobody decide, as when the project's owner is unreachable?"""
    return Refused(dict(problem)).exit_status != EXIT_REFUSED


def is_decided(problem: Mapping[str, Any]) -> bool:
    """Is it a real no, by the claims or by a policy?"""
    return _BY_POLICY in problem or not lacks_verdict(problem)


def explicit_conflicts(problem: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """The conflicts of ``problem`` with claims that were asked for, and not taken by an edit."""
    conflicts = problem.get("conflicts") or ()
    return [conflict for conflict in conflicts if ClaimKind.of(conflict["task_id"]) is not ClaimKind.AUTOMATIC]
