"""Bring a member's cache of the team's claims up to date, for a check that must not miss a claim just granted."""

import asyncio
import os
import time

from synapse_git.base import deadlines
from synapse_git.base.constants import OWNER_VERDICT_DEADLINE_SECONDS
from synapse_hub.core.refusals import Refusal
from synapse_hub.core.verdict import Query
from synapse_hub.peers.owner_answers import NoAnswer
from synapse_hub.service.callers import of_user
from synapse_hub.service.services import Services

_POLL_S = 0.02


async def catch_up(services: Services, namespace: str) -> Refusal | None:
    """Wait until this hub knows the team's claims as they are now. Return the reason if it cannot."""
    await services.peer_feeds.wait_for_feeds(namespace)
    await services.merges.catch_up(namespace)
    ownership = services.team.resolve(namespace)
    if ownership.refusal or ownership.kind != "remote":
        return ownership.refusal
    # Any verdict has the number of the owner's latest event, so the question does not matter.
    owner, question = ownership.owner, Query("claims-check", namespace, "", "push")
    answer = await services.forwarder.verdict(owner, question, [".git"], of_user(os.geteuid()), {"synapse-query": "1"})
    outcome = answer.cause if isinstance(answer, NoAnswer) else answer.outcome
    if isinstance(outcome, Refusal):
        return outcome
    give_up_at = time.monotonic() + OWNER_VERDICT_DEADLINE_SECONDS * deadlines.FACTOR
    while not services.leases.of(owner).has_caught_up(outcome.answer["seq"]):
        if time.monotonic() > give_up_at:
            return Refusal("OWNER_UNREACHABLE", f"{owner} has not sent its latest claims", "Try again in a moment")
        await asyncio.sleep(_POLL_S)
    return None
