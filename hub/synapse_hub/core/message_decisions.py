"""Decide on the commands that send and acknowledge messages, add progress notes, and offer resources."""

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

    If another hub relays the same message twice, it is stored only once. Refuses with QUOTA_EXCEEDED if storing the
    message would evict an unread one.
    """
    # ``origin`` is the hub that relayed the message. ``arrived`` has the last number that it relayed to this recipient.
    if command.origin and command.number <= state.mail.arrived.value((command.origin, command.to or ""), 0):
        return Decided([], {"timestamp": now, "delivered": False})
    refusal = _refusal_if_full(state.mail, command.to, now) if command.to is not None else None
    if refusal:
        return refusal
    connected = state.names.live
    # A message counts as delivered if any recipient has a session open.
    is_delivered = any(agent != command.agent for agent in connected) if command.to is None else command.to in connected
    event = event_from(MessageSent, command, now, sender=command.agent, delivered=is_delivered)
    return Decided([event], {"timestamp": now, "delivered": is_delivered})


def _refusal_if_full(mail: Mail, to: str, now: float) -> Refusal | None:
    """Return a refusal if the inbox of ``to``, or the hub's whole mailbox, is full.

    Only "letters" count, which are messages from agents. The hub's own notices have separate limits.
    """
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
    """Mark the agent's messages as read up to the event number ``seq``. Spec: INV-DG-3.

    The agent's "watermark" is the highest number that it has acknowledged. The watermark never falls, and never passes
    the journal's last event.
    """
    before = state.mail.watermark(command.agent)
    upto = min(command.seq, state.seq)
    events = [MessageAcknowledged(at=now, agent=command.agent, seq=upto)] if upto > before else []
    still_unread = unread(state, command.agent, now, upto, command.namespace)
    return Decided(events, {"watermark": max(before, upto), "pending": len(still_unread)})


def decide_note(state: State, command: AddNote, now: float) -> Decided:
    """Add a note to the board, unless it repeats the agent's last one."""
    event, last = event_from(NoteAdded, command, now), state.board.last_note_of(command.agent)
    if last and replace(last, at=now) == event:
        return Decided([], asdict(last))
    return Decided([event], asdict(event))


def decide_offer(_: State, command: OfferResource, now: float) -> Decided:
    """Offer a resource for ``ttl_s`` from now. A repeated offer replaces the earlier one."""
    expires_at = now + (command.ttl_s or constants.DEFAULT_RESOURCE_TTL_SECONDS)
    event = event_from(ResourceOffered, command, now, expires_at=expires_at)
    return Decided([event], offer_document(event))
