"""Routes of the first release that only its commands use."""

from __future__ import annotations

from starlette.requests import Request
from starlette.responses import Response

from synapse_git.base.constants import MAX_LISTED_MESSAGES
from synapse_hub.api import responses
from synapse_hub.api.requests import filters, number
from synapse_hub.core.messages import Mail, Message
from synapse_hub.service.services import Services


def unread_letters(mail: Mail) -> list[Message]:
    """What one agent sent to another, who has not acknowledged it; oldest first."""
    found = [message for box in mail.boxes.values() for message in box if not message.notice]
    return sorted(found, key=lambda message: message.seq)


async def letters(services: Services, request: Request) -> Response:
    """``GET /v2/letters?sender=NAME&to=NAME&since_seq=SEQ``: `{letters, total}`. Spec: INV-DG-3"""
    wanted = filters(services, request, "sender", "to", "since_seq")
    since = number(wanted.pop("since_seq", "0"), "since_seq")
    state = services.hub.state
    documents = [one.document() | {"delivered": one.sent.delivered} for one in unread_letters(state.mail)]
    found = [one for one in documents if wanted.items() <= one.items()]
    page = [one for one in found if one["seq"] > since][:MAX_LISTED_MESSAGES]
    return responses.document({"letters": page, "total": len(found)}, state.seq, services.hub.now())
