"""Bring a member's cache of the team's claims up to date, for a check that must not miss a claim just granted.

The "owner" is the hub that grants a team's claims. It numbers its events, and streams them to each member in a "feed".
"""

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
    return await wait_for_claims(services, namespace)


async def wait_for_claims(services: Services, namespace: str) -> Refusal | None:
    """Do as `catch_up` does, but without first ending the claims whose merge has just been fetched."""
    ownership = services.team.resolve(namespace)
    if ownership.refusal:
        return ownership.refusal
    is_owned_elsewhere = ownership.kind == "remote"
    if not is_owned_elsewhere:
        return None
    latest_event = await _ask_latest_event(services, ownership.owner, namespace)
    if isinstance(latest_event, Refusal):
        return latest_event
    return await _wait_for_event(services, ownership.owner, latest_event)


async def _ask_latest_event(services: Services, owner: str, namespace: str) -> int | Refusal:
    """Return the number of the owner's latest event, or the reason why the owner has not given it."""
    # The owner's verdict on any change has that number. So ask about a made-up push that changes the path `.git`.
    question = Query("claims-check", namespace, "", "push")
    answer = await services.forwarder.verdict(owner, question, [".git"], of_user(os.geteuid()), {"synapse-query": "1"})
    if isinstance(answer, NoAnswer):
        return answer.cause
    if isinstance(answer.outcome, Refusal):
        return answer.outcome
    number: int = answer.outcome.answer["seq"]
    return number


async def _wait_for_event(services: Services, owner: str, number: int) -> Refusal | None:
    """Wait until the owner's feed has brought the event ``number``. Return a refusal if that takes too long."""
    give_up_at = time.monotonic() + OWNER_VERDICT_DEADLINE_SECONDS * deadlines.FACTOR
    while not services.leases.of(owner).has_caught_up(number):
        if time.monotonic() > give_up_at:
            return Refusal("OWNER_UNREACHABLE", f"{owner} has not sent its latest claims", "Try again in a moment")
        await asyncio.sleep(_POLL_S)
    return None
