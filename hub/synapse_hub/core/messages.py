"""The state of unread messages, notes on progress, and resources on offer.

Each table's limit is enforced here, so it also holds in a replay and after a snapshot (Spec: INV-RR-2). No grant
depends on these tables.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

import msgspec
from msgspec.structs import asdict, replace

from synapse_git.base import constants
from synapse_hub.core.events import (
    MessageAcknowledged,
    MessageSent,
    NoteAdded,
    ResourceOffered,
    ResourceWithdrawn,
)
from synapse_hub.core.expiring_map import ExpiringMap, near
from synapse_hub.core.persistent_map import Map


class Message(msgspec.Struct, frozen=True, gc=False):
    """A stored message. ``seq``: its number, which is that of its event."""

    seq: int
    sent: MessageSent

    @property
    def notice(self) -> bool:
        """Did the hub itself send it?"""
        return self.sent.sender == constants.HUB_AGENT

    def document(self) -> dict[str, Any]:
        told = ("sender", "to", "body", "client_msg_id", "client_timestamp")
        return {"seq": self.seq, "timestamp": self.sent.at} | {name: getattr(self.sent, name) for name in told}


class Mail(msgspec.Struct, frozen=True):
    """The messages that the hub keeps, and how far each agent has read.

    ``chat``: broadcasts, oldest first. ``boxes``: recipient → its unacknowledged messages, oldest first. ``letters``
    (from agents) and ``notices`` (from the hub): number → recipient, for the limits over all boxes. ``watermarks``:
    agent → the last number that it has acknowledged. ``noticed``: the recipients and subjects of recent notices.
    ``arrived``: origin and recipient → the last number that another hub has relayed.
    """

    chat: tuple[Message, ...] = ()
    boxes: Map[str, tuple[Message, ...]] = Map()
    letters: ExpiringMap[int, str] = ExpiringMap()
    notices: ExpiringMap[int, str] = ExpiringMap()
    watermarks: ExpiringMap[str, int] = ExpiringMap()
    noticed: ExpiringMap[tuple[str, str], None] = ExpiringMap()
    arrived: ExpiringMap[tuple[str, str], int] = ExpiringMap()

    def watermark(self, agent: str) -> int:
        return self.watermarks.value(agent, 0)

    def box(self, agent: str) -> tuple[Message, ...]:
        """Return the unacknowledged messages that were sent to ``agent`` alone."""
        return self.boxes.get(agent, ())

    def waiting(self, agent: str, now: float, after: int = 0) -> list[Message]:
        """List the messages for ``agent`` after its watermark and after the number ``after``, in order."""
        after = max(after, self.watermark(agent))
        found = [message for message in self.box(agent) if message.seq > after]
        for message in reversed(self.chat):
            if message.seq <= after or not near(message.sent.at, now, constants.CHAT_RETENTION_SECONDS):
                break
            if message.sent.sender != agent:
                found.append(message)
        return sorted(found, key=lambda message: message.seq)

    def pending(self, agent: str, now: float) -> int:
        """Count the unacknowledged messages for ``agent``; 0 for an empty name."""
        return len(self.waiting(agent, now)) if agent else 0


def delivered(mail: Mail, seq: int, sent: MessageSent) -> Mail:
    """Add a message to ``mail``. It never fails: a limit evicts the oldest, though `decide_send` refuses first."""
    message = Message(seq, sent)
    if sent.to is None:
        chat = (*mail.chat, message)[-constants.MAX_RETAINED_CHAT :]
        first = next(at for at, one in enumerate(chat) if near(one.sent.at, sent.at, constants.CHAT_RETENTION_SECONDS))
        mail = replace(mail, chat=chat[first:])
    else:
        mail = _put_in_inbox(mail, message, sent.to)
    if sent.origin:
        way, most = (sent.origin, sent.to or ""), constants.MAX_REMEMBERED_READERS
        mail = replace(mail, arrived=mail.arrived.put(way, sent.at, sent.number, capacity=most))
    if sent.to and sent.about:
        keep_s, most = constants.NOTICE_COALESCE_SECONDS, constants.MAX_REMEMBERED_NOTICES
        about = (sent.to, sent.about)
        mail = replace(mail, noticed=mail.noticed.put(about, sent.at, None, keep_s=keep_s, capacity=most))
    return mail


def _put_in_inbox(mail: Mail, message: Message, to: str) -> Mail:
    """Put ``message`` into its inbox. A full inbox drops its own oldest message before any other's."""
    notice = message.notice
    order, capacity, most = (
        (mail.notices, constants.MAX_NOTICES, constants.MAX_MAILBOX_NOTICES)
        if notice
        else (mail.letters, constants.MAX_LETTERS, constants.MAX_MAILBOX_LETTERS)
    )
    box, over = _bounded((*mail.box(to), message), most, notice=notice)
    before = _all_without(order, over)
    order, gone = before.put_and_evict(
        message.seq, message.sent.at, to, keep_s=constants.LETTER_RETENTION_SECONDS, capacity=capacity
    )
    boxes = mail.boxes.set(to, box)
    for seq, reader in gone:
        boxes = _without(boxes, reader, seq)
    return replace(
        mail, boxes=boxes, letters=mail.letters if notice else order, notices=order if notice else mail.notices
    )


def _without(boxes: Map[str, tuple[Message, ...]], to: str, seq: int) -> Map[str, tuple[Message, ...]]:
    left = tuple(message for message in boxes[to] if message.seq != seq)
    return boxes.set(to, left) if left else boxes.delete(to)


def _bounded(box: tuple[Message, ...], most: int, *, notice: bool) -> tuple[tuple[Message, ...], list[int]]:
    """``box`` with at most ``most`` of its letters or notices, the newest, and the numbers of those that went."""
    kind = [message.seq for message in box if message.notice is notice]
    over = kind[: max(len(kind) - most, 0)]
    return (tuple(message for message in box if message.seq not in over), over) if over else (box, over)


def _all_without(order: ExpiringMap[int, str], seqs: Iterable[int]) -> ExpiringMap[int, str]:
    for seq in seqs:
        order = order.without(seq)
    return order


def acknowledged(mail: Mail, event: MessageAcknowledged) -> Mail:
    """Raise the agent's watermark, and drop its messages up to there. A watermark never falls (Spec: INV-DG-3)."""
    upto = max(event.seq, mail.watermark(event.agent))
    watermarks = mail.watermarks.put(event.agent, event.at, upto, capacity=constants.MAX_REMEMBERED_READERS)
    box = mail.box(event.agent)
    left = tuple(message for message in box if message.seq > upto)
    done = [message.seq for message in box if message.seq <= upto]
    boxes = mail.boxes
    if done:
        boxes = boxes.set(event.agent, left) if left else boxes.delete(event.agent)
    return replace(
        mail,
        boxes=boxes,
        letters=_all_without(mail.letters, done),
        notices=_all_without(mail.notices, done),
        watermarks=watermarks,
    )


class MailImage(msgspec.Struct, frozen=True):
    """The form of `Mail` in a snapshot: every waiting message, in order, and the watermarks."""

    messages: list[Message] = []
    watermarks: list[tuple[str, float, int]] = []
    noticed: list[tuple[tuple[str, str], float, None]] = []
    arrived: list[tuple[tuple[str, str], float, int]] = []


def image(mail: Mail) -> MailImage:
    """Convert ``mail`` for a snapshot."""
    messages = [*mail.chat, *(message for box in mail.boxes.values() for message in box)]
    messages.sort(key=lambda message: message.seq)
    return MailImage(messages, list(mail.watermarks.items()), list(mail.noticed.items()), list(mail.arrived.items()))


def restored(written: MailImage) -> Mail:
    """Rebuild the mail from a snapshot, within today's limits."""
    mail = Mail()
    for message in written.messages:
        mail = delivered(mail, message.seq, message.sent)
    return replace(
        mail,
        watermarks=ExpiringMap.of(written.watermarks),
        noticed=ExpiringMap.of(written.noticed),
        arrived=ExpiringMap.of(written.arrived),
    )


# ---- decisions ----


# ---- notes and resources on offer ----


class Note(msgspec.Struct, frozen=True, gc=False):
    """A stored note. ``seq``: its number, which is that of its event."""

    seq: int
    added: NoteAdded

    def document(self) -> dict[str, Any]:
        return {"seq": self.seq, **asdict(self.added)}


class Board(msgspec.Struct, frozen=True):
    """The notes and resource offers, oldest first. An expired offer may still be listed."""

    notes: tuple[Note, ...] = ()
    offers: tuple[ResourceOffered, ...] = ()

    def open_offers(self, now: float) -> Iterator[ResourceOffered]:
        """Yield the offers that have not expired.

        One that ends impossibly late, by a wrong clock, counts as expired.
        """
        return (offer for offer in self.offers if now < offer.expires_at <= now + constants.MAXIMUM_TTL_SECONDS)

    def last_note_of(self, agent: str) -> NoteAdded | None:
        """The newest note of ``agent``."""
        return next((note.added for note in reversed(self.notes) if note.added.agent == agent), None)


def offer_document(offer: ResourceOffered) -> dict[str, Any]:
    told = asdict(offer)
    return {"offered_at": told.pop("at")} | told


def with_note(board: Board, seq: int, added: NoteAdded) -> Board:
    """Add a note to ``board``. The limits for a task, for an agent and for all each evict the oldest."""
    notes = [note for note in board.notes if note.added.at > added.at - constants.NOTE_RETENTION_SECONDS]
    notes.append(Note(seq, added))
    task = (added.namespace, added.task_id)
    of_task = [note.seq for note in notes if (note.added.namespace, note.added.task_id) == task] if task[1] else []
    over = set(of_task[: -constants.MAX_TASK_NOTES])
    of_agent = [note.seq for note in notes if note.added.agent == added.agent and note.seq not in over]
    over.update(of_agent[: -constants.MAX_AGENT_NOTES])
    return replace(board, notes=tuple([note for note in notes if note.seq not in over][-constants.MAX_NOTES :]))


def with_offer(board: Board, offer: ResourceOffered) -> Board:
    """Add ``offer`` to ``board``, in place of the agent's earlier one of that name. Expired offers are dropped."""
    return replace(board, offers=(*_others(board, offer), offer)[-constants.MAX_RESOURCES :])


def withdrawn(board: Board, event: ResourceWithdrawn) -> Board:
    """Remove an offer from ``board``, and also those that have expired."""
    return replace(board, offers=tuple(_others(board, event)))


def _others(board: Board, one: ResourceOffered | ResourceWithdrawn) -> Iterator[ResourceOffered]:
    return (offer for offer in board.open_offers(one.at) if _resource(offer) != _resource(one))


def _resource(one: ResourceOffered | ResourceWithdrawn) -> tuple[str, str, str]:
    return (one.namespace, one.agent, one.name)


def restored_board(notes: Iterable[Note], offers: Iterable[ResourceOffered]) -> Board:
    """Rebuild the board from a snapshot, within today's limits."""
    board = Board()
    for note in notes:
        board = with_note(board, note.seq, note.added)
    for offer in offers:
        board = with_offer(board, offer)
    return board


# ---- decisions ----
