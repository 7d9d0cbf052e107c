"""The HTTP routes for messages between agents, for notes on their progress, and for resources that they offer.

In a team, a message may be forwarded to a "peer", the hub of another machine.
"""

import json
from collections.abc import Callable, Iterable
from urllib.parse import quote, unquote

import msgspec
from starlette.requests import Request
from starlette.responses import Response

from synapse_git.base.constants import MAX_LISTED_MESSAGES
from synapse_hub.api import responses
from synapse_hub.api.requests import RAW, check_session, filters, number, peer, read_command, reader_namespace
from synapse_hub.api.responses import UNMET
from synapse_hub.core import notices
from synapse_hub.core.commands import SendMessage
from synapse_hub.core.messages import offer_document
from synapse_hub.core.refusals import Rejected
from synapse_hub.peers import dismissal
from synapse_hub.service.fields import agent_name
from synapse_hub.service.recipients import addressee, host_of, may_be_misdirected, suggestions
from synapse_hub.service.services import Services

# ---- messages ----


async def send(services: Services, request: Request) -> Response:
    """``POST /v2/messages``: store a message, or forward it to another hub.

    The answer's ``seq`` is the message's number.
    """
    command = await read_command(services, request, SendMessage)
    if command.to:
        # The name of another machine stands for that machine's user.
        command = msgspec.structs.replace(command, to=addressee(services, command.to))
    # ``host`` is the hub to forward the message to, or '' if this hub stores it.
    if not peer(request) and (host := host_of(services, command.to)):
        check_session(request, services.hub.state, command.agent, services.hub.now())
        fields = json.loads(request.scope[RAW]) | {"to": command.to}
        # The sender's project may have a name that only this machine knows.
        fields.pop("namespace", None)
        reply = await services.forwarder.ask(host, "/v2/messages", json.dumps(fields, ensure_ascii=False).encode())
        # The other hub says that this machine is not a member of its team.
        if dismissal.is_dismissal(reply):
            reply = dismissal.refusal(host, min(services.team.shared_with(host), default=""))
        return responses.of_reply(services.hub, reply)
    if peer(request) and command.to is None:
        raise Rejected("INVALID_REQUEST", "a hub passes on messages to one agent only", "Say to whom: to")
    answered = await services.transact(command)
    if not command.to:
        return responses.of(answered)
    unknown_name = unknown_name_header(services, command.to)
    if may_be_misdirected(services, command.to, peer(request)):
        # The recipient is unknown, and the message stays on the sender's machine. The sender may have meant a machine
        # that has left the team, or just as well an agent that has yet to start. So keep the message, but say so.
        return responses.of(answered, unknown_name, kept_here=True)
    return responses.of(answered, unknown_name)


async def messages(services: Services, request: Request) -> Response:
    """``GET /v2/messages``: list an agent's unread messages, only those after ``since_seq`` if that is given.

    The answer's ``watermark`` is the number of the last message that the agent has acknowledged.
    """
    given = filters(services, request, "agent", "since_seq")
    agent = agent_name(given.get("agent", ""))
    # This state also has the claims that other hubs granted. `unread` needs them to leave out outdated notices.
    state, now = services.claims.state(), services.hub.now()
    check_session(request, state, agent, now)
    since_seq = number(given.pop("since_seq", "0"), "since_seq")
    namespace = reader_namespace(request)
    page = notices.unread(state, agent, now, since_seq, namespace)[:MAX_LISTED_MESSAGES]
    if page:
        # Record that the agent has seen these messages, so that they are not announced to it as new.
        services.mention(agent, page[-1].seq)
    document = {
        "messages": [message.document() for message in page],
        "pending": len(notices.unread(state, agent, now, namespace=namespace)),
        "watermark": state.mail.watermark(agent),
    }
    return responses.document(document, state.seq, now)


def count_unread(services: Services, agent: str, namespace: str | None) -> int:
    """Count the agent's unread messages. This runs for every response, so it returns early for an empty mailbox."""
    now = services.hub.now()
    if not services.hub.state.mail.pending(agent, now):
        return 0
    return len(notices.unread(services.claims.state(), agent, now, namespace=namespace))


# ---- notes and resources ----


async def notes(services: Services, request: Request) -> Response:
    """``GET /v2/notes``: list the progress notes that match the request's filters."""
    wanted = filters(services, request, "namespace", "agent", "task_id")
    state = services.hub.state
    documents = (note.document() for note in state.board.notes)
    matching = [document for document in documents if wanted.items() <= document.items()]
    return responses.document({"notes": matching}, state.seq, services.hub.now())


async def resources(services: Services, request: Request) -> Response:
    """``GET /v2/resources``: list the open offers of resources that match the request's filters."""
    wanted = filters(services, request, "namespace", "agent", "name")
    state, now = services.hub.state, services.hub.now()
    documents = map(offer_document, state.board.open_offers(now))
    matching = [document for document in documents if wanted.items() <= document.items()]
    return responses.document({"resources": matching}, state.seq, now)


# ---- unknown recipients ----

_NO_SIMILAR_NAMES = "*"


def unknown_name_header(services: Services, name: str) -> dict[str, str]:
    """Return the `UNMET` header, which lists similar names, if no agent called ``name`` is known. Else return {}."""
    similar_names = suggestions(services, name)
    return {} if similar_names is None else {UNMET: _header_value(similar_names)}


def translate_header(value: str, say: Callable[[str], str]) -> str:
    """Translate each name in the value of an `UNMET` header with ``say``."""
    return value if value == _NO_SIMILAR_NAMES else _header_value([say(unquote(name)) for name in value.split(",")])


def _header_value(names: Iterable[str]) -> str:
    return ",".join(quote(name, safe="/") for name in names) or _NO_SIMILAR_NAMES
