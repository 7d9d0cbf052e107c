"""Collect the state that moves with a namespace, and decide whether the next owner accepts it. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from synapse_git.base.constants import MAX_IDEMPOTENCY_KEYS
from synapse_hub.core.claim import Claim
from synapse_hub.core.commands import Command
from synapse_hub.core.events import (
    CheckpointInherited,
    ClaimGranted,
    CommandAnswered,
    Event,
    NamespaceCeded,
    NamespaceInherited,
)
from synapse_hub.core.namespace_owners import contested_refusal
from synapse_hub.core.refusals import Decided, Outcome, Refusal
from synapse_hub.core.state import State


class Holdings(msgspec.Struct, frozen=True, kw_only=True):
    """The state of one namespace. Times are by the lease clock that showed ``now``.

    ``epoch``: the highest ever issued; ``answers``: to idempotency keys; ``checkpoints``: of ended claims, by task.
    """

    now: float
    epoch: int
    claims: tuple[Claim, ...] = ()
    answers: tuple[CommandAnswered, ...] = ()
    checkpoints: dict[str, Any] = {}


class InheritNamespace(Command, frozen=True, kw_only=True):
    """Make this hub, called ``owner``, the owner of ``namespace`` in ``term``, in place of ``giver``."""

    namespace: str
    owner: str
    giver: str
    term: int
    holdings: Holdings


def holdings_of(state: State, namespace: str, now: float) -> Holdings:
    """Collect the state that the next owner of ``namespace`` needs."""
    claims = [claim for claim in state.claims.values() if claim.namespace == namespace]
    checkpoints = {task: data for (name, task), _, data in state.checkpoints.items() if name == namespace}
    checkpoints |= {one.task_id: one.checkpoint for one in claims if one.checkpoint is not None and not one.live(now)}
    answers = tuple(
        CommandAnswered(at=at, sender=sender, verb=verb, key=key, digest=digest, answer=answer)
        for (sender, verb, key), at, (digest, answer) in state.answers.items()
        if answer.get("namespace") == namespace
    )
    live = tuple(claim for claim in claims if claim.live(now))
    return Holdings(now=now, epoch=state.epoch, claims=live, answers=answers, checkpoints=checkpoints)


def decide_inherit(state: State, command: InheritNamespace, now: float) -> Outcome:
    """Become the owner with all holdings in one commit, at most once per term. Spec: INV-MH-1.

    Refuses with NOT_AUTHORISED, CONTESTED, QUOTA_EXCEEDED.
    """
    namespace, holdings = command.namespace, command.holdings
    known = state.team.governed.get(namespace)
    if known is not None and known.term >= command.term:
        return Decided([], {})
    if known is None or known.owner != command.giver:
        return Refusal("NOT_AUTHORISED", f"{command.giver} does not own {namespace} as far as {command.owner} knows")
    if known.contested_by:
        return contested_refusal(namespace, known)
    if len(state.answers) + len(holdings.answers) > MAX_IDEMPOTENCY_KEYS:
        detail = f"{command.owner} has no room for {len(holdings.answers)} more idempotency keys"
        return Refusal("QUOTA_EXCEEDED", detail, "Try again later")
    events: list[Event] = []
    if known.handing_over:
        # The namespace comes back before this hub heard that it had arrived: drop the frozen claims.
        events.append(NamespaceCeded(at=now, namespace=namespace, owner=known.owner, term=known.term))
    events.append(
        NamespaceInherited(at=now, namespace=namespace, owner=command.owner, term=command.term, epoch=holdings.epoch)
    )
    return Decided([*events, *_restored(namespace, holdings, now)], {})


def _restored(namespace: str, holdings: Holdings, now: float) -> Iterator[Event]:
    # The time in transit is added to each lease, so none ends earlier than its holder was told.
    shift = now - holdings.now
    for task_id, data in holdings.checkpoints.items():
        yield CheckpointInherited(at=now, namespace=namespace, task_id=task_id, data=data)
    for claim in holdings.claims:
        times = {"granted_at": claim.granted_at + shift, "lease_expires_at": claim.lease_expires_at + shift}
        yield ClaimGranted(at=now, claim=msgspec.structs.replace(claim, **times), cause="inherited")
    for answered in holdings.answers:
        yield msgspec.structs.replace(answered, at=now)
