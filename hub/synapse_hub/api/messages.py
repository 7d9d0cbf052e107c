"""Routes for messages, notes on progress, and resources on offer."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable
from urllib.parse import quote, unquote

import msgspec
from starlette.requests import Request
from starlette.responses import Response

from synapse_git.base.constants import MAX_LISTED_MESSAGES
from synapse_hub.api import responses
from synapse_hub.api.requests import RAW, check_session, filters, number, peer, read_command
from synapse_hub.api.responses import UNMET
from synapse_hub.core import notices
from synapse_hub.core.commands import SendMessage
from synapse_hub.core.messages import offer_document
from synapse_hub.core.refusals import Rejected
from synapse_hub.service.fields import agent_name
from synapse_hub.service.recipients import addressee, host_of, may_be_misdirected, suggestions
from synapse_hub.service.services import Services
from synapse_hub.team import dismissal

# ---- messages ----


async def send(services: Services, request: Request) -> Response:
    """Store or forward a message (``POST /v2/messages``). ``seq`` of the answer is the message's number."""
    command = await read_command(services, request, SendMessage)
    if command.to:
        command = msgspec.structs.replace(command, to=addressee(services, command.to))
    if not peer(request) and (host := host_of(services, command.to)):
        check_session(request, services.hub.state, command.agent, services.hub.now())
        body = json.dumps(json.loads(request.scope[RAW]) | {"to": command.to}, ensure_ascii=False).encode()
        reply = await services.forwarder.ask(host, "/v2/messages", body)
        if dismissal.is_dismissal(reply):
            reply = dismissal.refusal(host, min(services.team.shared_with(host), default=""))
        return responses.of_reply(services.hub, reply)
    if peer(request) and command.to is None:
        raise Rejected("INVALID_REQUEST", "a hub passes on messages to one agent only", "Say to whom: to")
    answered = await services.transact(command)
    if not command.to:
        return responses.of(answered)
    unmet = unknown_name_header(services, command.to)
    if may_be_misdirected(services, command.to, peer(request)):
        # The sender may have meant a machine that has left. It may as well be an agent that has yet to start.
        return responses.of(answered, unmet, kept_here=True)
    return responses.of(answered, unmet)


async def messages(services: Services, request: Request) -> Response:
    """List an agent's messages after its watermark and after ``since_seq`` (``GET /v2/messages``)."""
    given = filters(services, request, "agent", "since_seq")
    agent = agent_name(given.get("agent", ""))
    state, now = services.claims.state(), services.hub.now()
    check_session(request, state, agent, now)
    found = notices.unread(state, agent, now, number(given.pop("since_seq", "0"), "since_seq"))[:MAX_LISTED_MESSAGES]
    if found:
        services.mention(agent, found[-1].seq)
    document = {
        "messages": [message.document() for message in found],
        "pending": len(notices.unread(state, agent, now)),
        "watermark": state.mail.watermark(agent),
    }
    return responses.document(document, state.seq, now)


def count_unread(services: Services, agent: str) -> int:
    """Count what `messages` would list. Every response calls this, so an empty mailbox returns early."""
    now = services.hub.now()
    if not services.hub.state.mail.pending(agent, now):
        return 0
    return len(notices.unread(services.claims.state(), agent, now))


# ---- notes and resources ----


async def notes(services: Services, request: Request) -> Response:
    wanted, state = filters(services, request, "namespace", "agent", "task_id"), services.hub.state
    found = [one for note in state.board.notes if wanted.items() <= (one := note.document()).items()]
    return responses.document({"notes": found}, state.seq, services.hub.now())


async def resources(services: Services, request: Request) -> Response:
    wanted, state, now = (
        filters(services, request, "namespace", "agent", "name"),
        services.hub.state,
        services.hub.now(),
    )
    found = [one for offer in state.board.open_offers(now) if wanted.items() <= (one := offer_document(offer)).items()]
    return responses.document({"resources": found}, state.seq, now)


# ---- recipients that nobody knows ----

_NOBODY_NEAR = "*"


def unknown_name_header(services: Services, name: str) -> dict[str, str]:
    """Build the header that says that no agent called ``name`` is known, with similar names. Empty if one is."""
    near = suggestions(services, name)
    return {} if near is None else {UNMET: _written(near)}


def translate_header(value: str, say: Callable[[str], str]) -> str:
    """Translate each name in the value of an `UNMET` header with ``say``."""
    return value if value == _NOBODY_NEAR else _written([say(unquote(name)) for name in value.split(",")])


def _written(names: Iterable[str]) -> str:
    return ",".join(quote(name, safe="/") for name in names) or _NOBODY_NEAR
