"""Bodies of answers: plain documents, and problem documents for what was refused."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from typing import Any

import msgspec
from starlette.responses import Response, StreamingResponse

from synapse_git import __version__
from synapse_git.base.constants import WIRE_PROTOCOL_VERSION
from synapse_hub.core.refusals import Refusal
from synapse_hub.service.problems import problem_document
from synapse_hub.team.peer_client import Reply
from synapse_hub.writer import Answered, Hub

PROBLEM_TYPE = "application/problem+json"
# A header that says: nobody called so was ever met, and who may be meant.
UNMET = "synapse-unmet"
HEADERS = {"Synapse-Protocol": str(WIRE_PROTOCOL_VERSION), "Synapse-Hub-Version": __version__}


def document(body: Mapping[str, Any], seq: int, now: float, headers: Mapping[str, str] | None = None) -> Response:
    """200 with ``body`` and what it was decided at."""
    content = msgspec.json.encode({**body, "seq": seq, "now": now})
    return Response(content, media_type="application/json", headers={**HEADERS, **(headers or {})})


def current(hub: Hub, body: Mapping[str, Any]) -> Response:
    """200 with ``body``, as of the hub's present state."""
    return document(body, hub.state.seq, hub.now())


def problem(refusal: Refusal, seq: int, now: float, status: int = 0) -> Response:
    """A refusal as an answer. ``status``: another than its reason has."""
    body = problem_document(refusal, seq, now)
    body["status"] = status or body["status"]
    return Response(msgspec.json.encode(body), body["status"], media_type=PROBLEM_TYPE, headers=HEADERS)


def of(answered: Answered, headers: Mapping[str, str] | None = None, **members: Any) -> Response:
    """Whatever the hub decided; ``members`` are added to a positive answer."""
    outcome = answered.outcome
    if isinstance(outcome, Refusal):
        return problem(outcome, answered.seq, answered.now)
    return document({**outcome.answer, **members}, answered.seq, answered.now, headers)


def stream(events: AsyncIterator[bytes]) -> Response:
    """Server-Sent Events, as they come."""
    return StreamingResponse(events, media_type="text/event-stream", headers={**HEADERS, "Cache-Control": "no-store"})


def of_reply(hub: Hub, reply: Reply | Refusal) -> Response:
    """``Synapse-Hub`` of the response is this hub, ``hub_id`` in it the owner."""
    if isinstance(reply, Refusal):
        return problem(reply, hub.state.seq, hub.now())
    headers = {**HEADERS, "Synapse-Hub": hub.hub_id}
    headers |= {name: reply.headers[name] for name in ("synapse-verdict", UNMET) if name in reply.headers}
    kind = PROBLEM_TYPE if reply.reason else "application/json"
    return Response(msgspec.json.encode(reply.document), reply.status, media_type=kind, headers=headers)
