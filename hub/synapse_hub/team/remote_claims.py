"""Answers to agents of this hub about claims that another hub grants."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine, Iterable
from typing import Any

import msgspec
from starlette.requests import Request
from starlette.responses import Response

from synapse_hub.api import responses
from synapse_hub.api.requests import admit, disconnected, given_key, peer
from synapse_hub.api.responses import PROBLEM_TYPE, UNMET
from synapse_hub.api.services import Services
from synapse_hub.core.refusals import Refusal
from synapse_hub.core.verdict import Question, Verdict
from synapse_hub.team.forwarding import ForwardedRequest
from synapse_hub.team.peer_client import Reply
from synapse_hub.writer import Answered


async def forwarded(services: Services, request: Request, owner: str, forward: ForwardedRequest) -> Response:
    """The owner's answer, whatever it is; OWNER_UNREACHABLE where there is none. Spec: INV-MH-2

    Raises:
        Rejected: the agent's name belongs to another session here.
    """
    admit(request, services.hub.state, forward.command.agent, services.hub.now())
    forward = msgspec.structs.replace(forward, key=given_key(request))
    asked = services.forwarder.forward(owner, forward)
    return of_reply(services, await (_while_connected(request, asked) if forward.wait_s else asked))


def of_reply(services: Services, reply: Reply | Refusal) -> Response:
    """``Synapse-Hub`` of the response is this hub, ``hub_id`` in it the owner."""
    if isinstance(reply, Refusal):
        return responses.problem(reply, services.hub.state.seq, services.hub.now())
    headers = {**responses.HEADERS, "Synapse-Hub": services.hub.hub_id}
    headers |= {name: reply.headers[name] for name in ("synapse-verdict", UNMET) if name in reply.headers}
    kind = PROBLEM_TYPE if reply.reason else "application/json"
    return Response(msgspec.json.encode(reply.document), reply.status, media_type=kind, headers=headers)


async def with_claims_elsewhere(services: Services, request: Request, agent: str, answered: Answered) -> Response:
    """The answer to a heartbeat, with what the agent holds at other hubs, which extend that too.

    Refused where one of them cannot be reached: a lease must not end unnoticed.
    """
    if isinstance(answered.outcome, Refusal):
        return responses.of(answered)
    claims = [claim | {"hub_id": services.hub.hub_id} for claim in answered.outcome.answer["claims"]]
    if not peer(request):
        await services.peer_feeds.wait_for_news()
        found = await services.forwarder.extend(agent)
        if isinstance(found, Refusal):
            return responses.problem(found, answered.seq, answered.now)
        claims += found
    return responses.document({"claims": claims}, answered.seq, answered.now)


async def _while_connected(request: Request, asked: Coroutine[Any, Any, Reply | Refusal]) -> Reply | Refusal:
    """The outcome of ``asked``, which is given up when the client goes away."""
    gone = asyncio.create_task(disconnected(request))
    task = asyncio.create_task(asked)
    try:
        await asyncio.wait((gone, task), return_when=asyncio.FIRST_COMPLETED)
        if not task.done():
            task.cancel()
        return await task
    finally:
        gone.cancel()


class RemoteVerdict:
    """The verdict on a change in a namespace that the hub ``owner`` owns.

    What cached claims of its author cover goes in, the rest is asked there. ``principal``: on whose behalf.
    """

    def __init__(self, services: Services, question: Question, owner: str, principal: str, *, overriding: bool) -> None:
        self._services = services
        self._owner = owner
        self._question = question
        self._principal = principal
        self._overriding = overriding
        self._claims = services.leases.of(owner)
        self._now = services.moment()
        self._uncovered: list[str] = []

    def judge(self, paths: Iterable[str]) -> None:
        """Take more changed paths into account."""
        question = self._question
        where = question.agent, question.namespace, question.worktree
        self._uncovered += (path for path in paths if not self._claims.covers(*where, path, self._now))

    async def answered(self, verdict: Verdict, *, claims: bool, asking: bool) -> Response:
        """The response, where nothing on this machine stands against the change.

        ``claims``: what is free is to be claimed; ``asking``: nobody is about to change anything.
        """
        services, question = self._services, self._question
        if not self._uncovered:
            if not asking and any(
                claim.owner == question.agent and claim.wants_extension(self._now.lease)
                for claim in self._claims.own(self._now.lease)
            ):
                services.forwarder.keep_alive(question.agent)
            body = {"verdict": "allow", "conflicts": [], "unclaimed": [], "unclaimed_total": 0}
            return responses.document(body, verdict.seq, verdict.now, {"Synapse-Verdict": "allow"})
        wishes = {"synapse-claim": claims, "synapse-query": asking, "synapse-overriding": self._overriding}
        if claims and services.team.exclusion(question.namespace) == "repository":
            question = msgspec.structs.replace(question, worktree="")
        more = {name: "1" for name, wanted in wishes.items() if wanted}
        reply = await services.forwarder.verdict(self._owner, question, self._uncovered, self._principal, more)
        if isinstance(reply, Reply):
            services.hub.counts["verdicts", str(reply.document.get("verdict") or "refuse")] += 1
        return of_reply(services, reply)
