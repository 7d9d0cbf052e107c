"""The HTTP routes that concern Git's hooks and the agents' hooks.

A hook script normally reaches the hub through named pipes. `ask` serves the hooks that cannot use the pipes.
"""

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
    """``POST /v2/hooks``: answer the same request that a hook script would send through the pipes."""
    raw = bytearray()
    # Read the whole body, but stop keeping it once it has reached the size limit.
    async for chunk in request.stream():
        if len(raw) < hook_protocol.MAX_REQUEST_BYTES:
            raw += chunk
    answer, receipt = await in_own_thread(host.hooks.answer, bytes(raw))
    # Some bookkeeping depends on whether the hook gets the answer. Record the delivery only after the response is sent,
    # and not at all if the client has gone.
    after_sending = None
    if receipt.has_actions() and not await request.is_disconnected():
        after_sending = BackgroundTask(in_own_thread, partial(receipt.close, delivered=True))
    else:
        receipt.cancel()
    body = answer.encode("utf-8", "surrogateescape")
    return PlainTextResponse(body, headers=responses.HEADERS, background=after_sending)


class NamesBody(Body, frozen=True):
    """The body of ``POST /v2/tell_names``. A command cannot tell which of these ``agents`` has run it."""

    agents: tuple[str, ...]


async def tell_names(host: Host, services: Services, request: Request) -> Response:
    """``POST /v2/tell_names``: have each agent's next hook tell the agent its own name."""
    body = await requests.read(request, NamesBody)
    await in_own_thread(host.hooks.tell_names, body.agents)
    return responses.document({}, services.hub.state.seq, services.hub.now())
