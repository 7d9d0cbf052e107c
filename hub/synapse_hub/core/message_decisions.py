"""Decide on messages, acknowledgements, notes and offers."""

from __future__ import annotations

from msgspec.structs import asdict, replace

from synapse_git.base import constants
from synapse_hub.core.commands import Acknowledge, AddNote, OfferResource, SendMessage
from synapse_hub.core.events import (
    MessageAcknowledged,
    MessageSent,
    NoteAdded,
    ResourceOffered,
    event_from,
)
from synapse_hub.core.messages import Mail, offer_document
from synapse_hub.core.notices import unread
from synapse_hub.core.refusals import Decided, Outcome, Refusal
from synapse_hub.core.state import State


def decide_send(state: State, command: SendMessage, now: float) -> Outcome:
    """Stamp a message with ``now``, and store it for its recipients. Spec: INV-CK-1.

    A message that another hub repeats is stored once. Refuses with QUOTA_EXCEEDED if an unread message would have to be
    dropped for it.
    """
    if command.origin and command.number <= state.mail.arrived.value((command.origin, command.to or ""), 0):
        return Decided([], {"timestamp": now, "delivered": False})
    full = _full(state.mail, command.to, now) if command.to is not None else None
    if full:
        return full
    live = state.names.live
    heard = any(agent != command.agent for agent in live) if command.to is None else command.to in live
    event = event_from(MessageSent, command, now, sender=command.agent, delivered=heard)
    return Decided([event], {"timestamp": now, "delivered": heard})


def _full(mail: Mail, to: str, now: float) -> Refusal | None:
    """Refuse a message for ``to`` if its inbox, or the hub's whole mailbox, is full."""
    kept_from = now - constants.LETTER_RETENTION_SECONDS
    letters = sum(not message.notice and message.sent.at > kept_from for message in mail.box(to))
    if letters >= constants.MAX_MAILBOX_LETTERS:
        return Refusal(
            "QUOTA_EXCEEDED",
            f"that agent's inbox is full ({letters} unread messages)",
            "Wait until it has read some, or send it to everyone",
        )
    if not mail.letters.has_room(now, constants.LETTER_RETENTION_SECONDS, constants.MAX_LETTERS):
        return Refusal(
            "QUOTA_EXCEEDED",
            f"the hub's mailbox is full ({len(mail.letters)} unread messages)",
            "Have the recipients read and acknowledge theirs, or send it to everyone",
        )
    return None


def decide_acknowledge(state: State, command: Acknowledge, now: float) -> Decided:
    """Raise the agent's watermark to ``seq``, at most to the last event. It never falls. Spec: INV-DG-3."""
    before = state.mail.watermark(command.agent)
    upto = min(command.seq, state.seq)
    events = [MessageAcknowledged(at=now, agent=command.agent, seq=upto)] if upto > before else []
    left = unread(state, command.agent, now, upto)
    return Decided(events, {"watermark": max(before, upto), "pending": len(left)})


def decide_note(state: State, command: AddNote, now: float) -> Decided:
    """Add a note to the board, unless it repeats the agent's last one."""
    event, last = event_from(NoteAdded, command, now), state.board.last_note_of(command.agent)
    if last and replace(last, at=now) == event:
        return Decided([], asdict(last))
    return Decided([event], asdict(event))


def decide_offer(_: State, command: OfferResource, now: float) -> Decided:
    """Offer a resource for ``ttl_s`` from now. A repeated offer replaces the earlier one."""
    ends = now + (command.ttl_s or constants.DEFAULT_RESOURCE_TTL_SECONDS)
    event = event_from(ResourceOffered, command, now, expires_at=ends)
    return Decided([event], offer_document(event))
