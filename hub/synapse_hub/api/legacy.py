"""HTTP routes that are kept only for commands of the first release.

A "letter" is a direct message from one agent to another.
"""

from __future__ import annotations

from starlette.requests import Request
from starlette.responses import Response

from synapse_git.base.constants import MAX_LISTED_MESSAGES
from synapse_hub.api import responses
from synapse_hub.api.requests import filters, number
from synapse_hub.core.messages import Mail, Message
from synapse_hub.service.services import Services


def unread_letters(mail: Mail) -> list[Message]:
    """Return the direct messages between agents that their recipients have not acknowledged, oldest first."""
    found = [message for box in mail.boxes.values() for message in box if not message.notice]
    return sorted(found, key=lambda message: message.seq)


async def letters(services: Services, request: Request) -> Response:
    """``GET /v2/letters?sender=NAME&to=NAME&since_seq=SEQ``: list unread letters as `{letters, total}`.

    Spec: INV-DG-3
    """
    wanted = filters(services, request, "sender", "to", "since_seq")
    since = number(wanted.pop("since_seq", "0"), "since_seq")
    state = services.hub.state
    documents = [letter.document() | {"delivered": letter.sent.delivered} for letter in unread_letters(state.mail)]
    matching = [letter for letter in documents if wanted.items() <= letter.items()]
    page = [letter for letter in matching if letter["seq"] > since][:MAX_LISTED_MESSAGES]
    return responses.document({"letters": page, "total": len(matching)}, state.seq, services.hub.now())
