"""The route that tells commands what each agent is doing."""

from __future__ import annotations

import asyncio

from starlette.requests import Request
from starlette.responses import Response

from synapse_hub.api import responses
from synapse_hub.service.services import Services


async def activities(services: Services, _: Request) -> Response:
    """``GET /v2/activities``: the activity of each open session and subagent, and who waits for whom."""
    by_name = await asyncio.to_thread(services.actors().activities)
    document = {
        "activities": {name: activity.value for name, activity in by_name.items()},
        "waits": [{"agent": wait.agent, "holder": wait.holder} for wait in services.waiters.current()],
    }
    return responses.document(document, services.hub.state.seq, services.hub.now())
