"""The HTTP route that lists the agent names which are reserved.

A WebSocket session binds its agent's name. The name stays reserved for a while after the session disconnects. A name
may also be pinned to a public key.
"""

from typing import Any

from starlette.requests import Request
from starlette.responses import Response

from synapse_hub.api import responses
from synapse_hub.core.state import State
from synapse_hub.service.services import Services


async def names(services: Services, _: Request) -> Response:
    """``GET /v2/names``: list each name that is bound to a session or pinned to a key."""
    state, now = services.hub.state, services.hub.now()
    # The names of connected sessions, of disconnected sessions, and with pinned keys.
    known = {*state.names.live, *state.names.absent.entries, *state.names.keys.entries}
    documents = (_document(state, agent, now) for agent in sorted(known))
    listed = [document for document in documents if document["bound_at"] is not None or document["key"]]
    return responses.document({"names": listed}, state.seq, now)


def _document(state: State, agent: str, now: float) -> dict[str, Any]:
    binding, free_at = state.names.owner(agent, now), state.names.free_at(agent)
    return {
        "agent": agent,
        "connected": agent in state.names.live,
        "bound_at": binding.at if binding else None,
        "free_at": free_at if binding else None,
        "key": state.names.key(agent) or None,
    }
