"""The result of asking a team's owner about a change: allowed, refused, or no answer.

The owner is the hub that grants the team's claims. This module decides which of the three a reply or an error is.
A change may pass unchecked after `NoAnswer`, so only the failures that `unchecked_changes.REASONS` lists count as that.
Whatever this release does not understand is a refusal: a newer owner may have a new reason to stop the change.
"""

from typing import Any, Literal

import msgspec

from synapse_git.base import skew, unchecked_changes
from synapse_hub.core import refusals
from synapse_hub.core.refusals import Decided, Outcome, Refusal
from synapse_hub.core.verdict import Query
from synapse_hub.peers import dismissal
from synapse_hub.peers.peer_client import NotUnderstood, Reply, Unreachable


class OwnerAllowed(msgspec.Struct, frozen=True):
    """The change may be made. The verdict in ``outcome`` is ``allow`` or ``warn``."""

    outcome: Decided


class OwnerRefused(msgspec.Struct, frozen=True):
    """The change must not be made, even if changes may pass while the owner is down.

    ``outcome`` is the verdict ``refuse``, or an error.
    """

    outcome: Outcome


class NoAnswer(msgspec.Struct, frozen=True):
    """The owner has not checked the change. ``cause`` says why."""

    cause: Refusal


OwnerAnswer = OwnerAllowed | OwnerRefused | NoAnswer


class _Verdict(msgspec.Struct):
    """The fields that every verdict has."""

    verdict: Literal["allow", "warn", "refuse"]
    seq: int
    now: float


def of_reply(owner: str, question: Query, reply: Reply) -> OwnerAnswer:
    """Classify the owner's reply to ``question``. A refusal is reworded with this machine's names for the agents."""
    # A "dismissal" says that the owner no longer counts this machine as a member.
    if dismissal.is_dismissal(reply):
        return NoAnswer(dismissal.refusal(owner, question.namespace))
    is_error = bool(reply.reason)
    if is_error:
        return _of_error_reply(owner, question, reply)
    try:
        verdict = msgspec.convert(reply.document, _Verdict).verdict
    except msgspec.ValidationError as error:
        return _not_understood(owner, str(error))
    if verdict == "refuse":
        return OwnerRefused(Decided([], _reworded(owner, question, reply)))
    return OwnerAllowed(Decided([], reply.document))


def _of_error_reply(owner: str, question: Query, reply: Reply) -> OwnerRefused | NoAnswer:
    is_known_reason = reply.reason == "CONTESTED" or reply.reason in unchecked_changes.REASONS
    if not is_known_reason:
        return _not_understood(owner, f"{reply.document.get('detail')} ({reply.reason})")
    document = _reworded(owner, question, reply)
    return of_refusal(Refusal(reply.reason, document["detail"], document.get("fix", "")))


def _reworded(owner: str, question: Query, reply: Reply) -> dict[str, Any]:
    """Return the reply's JSON, with texts that use this machine's names for the agents."""
    return reply.document | refusals.of_change(owner, question.agent, question.action, reply.document)


def of_error(owner: str, error: Unreachable) -> OwnerRefused | NoAnswer:
    """Classify a request to the owner that ended without a reply that this release can use."""
    if isinstance(error, NotUnderstood):
        return _not_understood(owner, str(error))
    return of_refusal(error.refusal(owner, is_repeatable=True))


def of_refusal(refusal: Refusal) -> OwnerRefused | NoAnswer:
    """Classify an error by its reason code."""
    return NoAnswer(refusal) if refusal.reason in unchecked_changes.REASONS else OwnerRefused(refusal)


def _not_understood(owner: str, why: str) -> OwnerRefused:
    detail = f"{owner} answered with something that this release does not understand as a verdict: {why}"
    fix = "Upgrade synapse-git on the machine with the older release. To see the releases: synapse-git team status"
    return OwnerRefused(Refusal(skew.REASON, detail, fix))
