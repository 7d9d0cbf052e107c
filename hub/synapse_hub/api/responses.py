"""Build the hub's HTTP responses: JSON documents for successes, and "problem documents" for refusals.

Both kinds carry ``seq``, the number of the latest event in the hub's journal, and ``now``, the hub's time.
"""

from collections.abc import AsyncIterator, Mapping
from typing import Any

import msgspec
from starlette.responses import Response, StreamingResponse

from synapse_git import __version__
from synapse_git.base.constants import WIRE_PROTOCOL_VERSION
from synapse_hub.core.refusals import Refusal
from synapse_hub.peers.peer_client import Reply
from synapse_hub.service.problems import problem_document
from synapse_hub.writer import Answered, Hub

PROBLEM_TYPE = "application/problem+json"
# This header says that no agent with the recipient's name is known. Its value lists similar names.
UNMET = "synapse-unmet"
HEADERS = {"Synapse-Protocol": str(WIRE_PROTOCOL_VERSION), "Synapse-Hub-Version": __version__}


def document(body: Mapping[str, Any], seq: int, now: float, headers: Mapping[str, str] | None = None) -> Response:
    """Answer 200 with ``body``, and the event number and time at which it was decided."""
    content = msgspec.json.encode({**body, "seq": seq, "now": now})
    return Response(content, media_type="application/json", headers={**HEADERS, **(headers or {})})


def current(hub: Hub, body: Mapping[str, Any]) -> Response:
    """Answer 200 with ``body``, and the hub's current event number and time."""
    return document(body, hub.state.seq, hub.now())


def problem(refusal: Refusal, seq: int, now: float, status: int = 0) -> Response:
    """Answer with a refusal's problem document. ``status`` overrides the status of its reason code."""
    body = problem_document(refusal, seq, now)
    body["status"] = status or body["status"]
    return Response(msgspec.json.encode(body), body["status"], media_type=PROBLEM_TYPE, headers=HEADERS)


def of(answered: Answered, headers: Mapping[str, str] | None = None, **members: Any) -> Response:
    """Answer with the hub's decision on a command. On success, add ``members`` to the JSON body."""
    outcome = answered.outcome
    if isinstance(outcome, Refusal):
        return problem(outcome, answered.seq, answered.now)
    return document({**outcome.answer, **members}, answered.seq, answered.now, headers)


def stream(events: AsyncIterator[bytes]) -> Response:
    """Answer with a stream of Server-Sent Events."""
    return StreamingResponse(events, media_type="text/event-stream", headers={**HEADERS, "Cache-Control": "no-store"})


def of_reply(hub: Hub, reply: Reply | Refusal) -> Response:
    """Relay another hub's reply to the client.

    The header ``Synapse-Hub`` names this hub, while ``hub_id`` in the body names the hub that replied.
    """
    if isinstance(reply, Refusal):
        return problem(reply, hub.state.seq, hub.now())
    headers = {**HEADERS, "Synapse-Hub": hub.hub_id}
    headers |= {name: reply.headers[name] for name in ("synapse-verdict", UNMET) if name in reply.headers}
    # Only a refusal has a reason code.
    kind = PROBLEM_TYPE if reply.reason else "application/json"
    return Response(msgspec.json.encode(reply.document), reply.status, media_type=kind, headers=headers)
