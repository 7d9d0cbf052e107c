"""The HTTP routes that report what each agent is doing, and that record the end of an agent's wait."""

import asyncio

from starlette.requests import Request
from starlette.responses import Response

from synapse_git.base import repo_paths
from synapse_git.base.repo_paths import WirePath
from synapse_hub.api import requests, responses
from synapse_hub.core.commands import Body
from synapse_hub.service.services import Services


class WakingBody(Body, frozen=True, kw_only=True):
    """The body of ``POST /v2/waking``. ``awaited`` has the paths that ``agent`` was waiting for."""

    agent: str
    awaited: tuple[WirePath, ...] = ()


async def activities(services: Services, _: Request) -> Response:
    """``GET /v2/activities``: list the activity of each open session and subagent, and who waits for whom.

    ``woken`` lists the agents whose program wakes them up when a wait in the background ends.
    """
    by_name = await asyncio.to_thread(services.actors().activities)
    document = {
        "activities": {name: activity.value for name, activity in by_name.items()},
        "woken": [name for name in by_name if services.guard_parts().is_woken(name)],
        "waits": [edge._asdict() for edge in services.waiters.team_graph().edges],
    }
    return responses.document(document, services.hub.state.seq, services.hub.now())


async def note_waking(services: Services, request: Request) -> Response:
    """``POST /v2/waking``: record that an agent's `check --wait` has ended, so the agent is about to continue."""
    body = await requests.read(request, WakingBody)
    services.waiters.note_waking(body.agent, [*map(repo_paths.from_wire, body.awaited)])
    return responses.document({}, services.hub.state.seq, services.hub.now())
