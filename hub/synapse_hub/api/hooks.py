"""The route of hooks that cannot use the pipes."""

from __future__ import annotations

from functools import partial

from starlette.background import BackgroundTask
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response

from synapse_git.client import hook_protocol
from synapse_hub.api import requests, responses
from synapse_hub.api.host import Host
from synapse_hub.core.commands import Body
from synapse_hub.service.services import Services
from synapse_hub.threads import in_own_thread


async def ask(host: Host, _: Services, request: Request) -> Response:
    """``POST /v2/hooks``: what a script asks through the pipes, for those who cannot."""
    raw = bytearray()
    async for chunk in request.stream():
        if len(raw) < hook_protocol.MAX_REQUEST_BYTES:
            raw += chunk
    told, receipt = await in_own_thread(host.hooks.answer, bytes(raw))
    after_sending = None
    if receipt.has_actions() and not await request.is_disconnected():
        after_sending = BackgroundTask(in_own_thread, partial(receipt.close, delivered=True))
    else:
        receipt.cancel()
    body = told.encode("utf-8", "surrogateescape")
    return PlainTextResponse(body, headers=responses.HEADERS, background=after_sending)


class NamesBody(Body, frozen=True):
    """The agents that may have typed one command."""

    agents: tuple[str, ...]


async def tell_names(host: Host, services: Services, request: Request) -> Response:
    """``POST /v2/tell_names``: have each agent's next hook tell it its name."""
    body = await requests.read(request, NamesBody)
    await in_own_thread(host.hooks.tell_names, body.agents)
    return responses.document({}, services.hub.state.seq, services.hub.now())
