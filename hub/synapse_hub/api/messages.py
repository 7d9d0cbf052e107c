"""Routes for messages, notes on progress, and resources on offer."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from difflib import get_close_matches
from itertools import chain
from urllib.parse import quote, unquote

from starlette.requests import Request
from starlette.responses import Response

from synapse_git.constants import MAX_LISTED_MESSAGES
from synapse_hub.api import responses
from synapse_hub.api.requests import RAW, Rejected, admit, agent_name, filters, number, peer, read_command
from synapse_hub.api.responses import UNMET
from synapse_hub.api.services import Services
from synapse_hub.core.commands import SendMessage
from synapse_hub.core.messages import offer_document
from synapse_hub.team.remote_claims import of_reply

# ---- messages ----


async def send(services: Services, request: Request) -> Response:
    """``POST /v2/messages``; ``seq`` of the answer is the message's number."""
    command = await read_command(services, request, SendMessage)
    if not peer(request) and (host := host_of(services, command.to)):
        admit(request, services.hub.state, command.agent, services.hub.now())
        return of_reply(services, await services.forwarder.ask(host, "/v2/messages", request.scope[RAW]))
    if peer(request) and command.to is None:
        raise Rejected("INVALID_REQUEST", "a hub passes on messages to one agent only", "Say to whom: to")
    return responses.of(await services.transact(command), stranger(services, command.to) if command.to else None)


def host_of(services: Services, to: str | None) -> str:
    """The hub that is to be given what is for ``to``, '' if this one keeps it until it is asked for or fetched.

    Members of a team reach each other by way of an owner, which knows them all.
    """
    hub, _, name = (to or "").partition("/")
    file = services.team.settings
    if entry := file.peers.get(hub) if name else None:
        return hub if entry.url else ""
    if not name or hub == file.id or services.hub.state.principal_of(to or ""):
        return ""
    owners = sorted({entry.owner for entry in file.namespaces.values()} - {file.id})
    return next((owner for owner in owners if _tells_of(services, owner, hub)), owners[0] if owners else "")


def _tells_of(services: Services, owner: str, hub: str) -> bool:
    return any(cached.host == hub for cached in services.leases.of(owner).all(services.hub.now()))


async def messages(services: Services, request: Request) -> Response:
    """``GET /v2/messages?agent=NAME&since_seq=SEQ``: what lies after the watermark, and after ``since_seq``."""
    given = filters(services, request, "agent", "since_seq")
    agent = agent_name(given.get("agent", ""))
    state, now = services.hub.state, services.hub.now()
    admit(request, state, agent, now)
    found = state.mail.waiting(agent, now, number(given.pop("since_seq", "0"), "since_seq"))[:MAX_LISTED_MESSAGES]
    if found:
        services.mention(agent, found[-1].seq)
    document = {
        "messages": [message.document() for message in found],
        "pending": state.mail.pending(agent, now),
        "watermark": state.mail.watermark(agent),
    }
    return responses.document(document, state.seq, now)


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
_NEAR = 3


def stranger(services: Services, name: str) -> dict[str, str]:
    """A header for the answer where nobody called ``name`` was ever met, with those who may be meant; else none."""
    if name in _known(services):
        return {}
    return {UNMET: _written(_near(name, set(_known(services))))}


def renamed(value: str, say: Callable[[str], str]) -> str:
    """The value of such a header with everyone as ``say`` calls them."""
    return value if value == _NOBODY_NEAR else _written([say(unquote(name)) for name in value.split(",")])


def _written(names: Iterable[str]) -> str:
    return ",".join(quote(name, safe="/") for name in names) or _NOBODY_NEAR


def _near(name: str, known: Iterable[str]) -> list[str]:
    called = name.rpartition("/")[2]
    namesakes = sorted(one for one in known if one.rpartition("/")[2] == called)
    return namesakes[:_NEAR] or get_close_matches(name, sorted(known), _NEAR)


def _known(services: Services) -> Iterator[str]:
    """Everyone; a name may come more than once."""
    state, now = services.hub.state, services.hub.now()
    mail, names = state.mail, state.names
    yield from chain(state.principals.entries, mail.watermarks.entries, names.live, names.absent.entries)
    yield from (message.sent.sender for message in chain(mail.chat, *mail.boxes.values()) if not message.notice)
    yield from (place.agent for place in state.worktrees.values() if place.agent)
    yield from services.checkouts.agents()
    yield from services.mentioned
    yield from (cached.claim.owner for cached in services.leases.all(now) if cached.claim)
