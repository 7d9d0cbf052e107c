"""What agents tell each other: messages that wait to be read, notes on progress, and resources on offer.

Every table has its bound here, so that it is kept to live, in a replay and after a snapshot alike (Spec: INV-RR-2).
Nothing is granted from any of it.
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
    """``seq``: its number, that of its event."""

    seq: int
    sent: MessageSent

    @property
    def notice(self) -> bool:
        return self.sent.sender == constants.HUB_AGENT

    def document(self) -> dict[str, Any]:
        told = ("sender", "to", "body", "client_msg_id", "client_timestamp")
        return {"seq": self.seq, "timestamp": self.sent.at} | {name: getattr(self.sent, name) for name in told}


class Mail(msgspec.Struct, frozen=True):
    """``chat``: what went to everyone, oldest first. ``boxes``: recipient → what it has not acknowledged, oldest first.

    ``letters`` and ``notices`` (those of the hub): number → recipient, for the bounds over all boxes. ``watermarks``:
    agent → the number up to which it has acknowledged. ``noticed``: recipient and what it was told about of late.
    ``arrived``: origin and recipient → the number up to which another hub's messages are here.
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
        """What was sent to ``agent`` alone and is not acknowledged."""
        return self.boxes.get(agent, ())

    def waiting(self, agent: str, now: float, after: int = 0) -> list[Message]:
        """What ``agent`` has to read beyond its watermark and ``after``, in the hub's order."""
        after = max(after, self.watermark(agent))
        found = [message for message in self.box(agent) if message.seq > after]
        for message in reversed(self.chat):
            if message.seq <= after or not near(message.sent.at, now, constants.CHAT_RETENTION_SECONDS):
                break
            if message.sent.sender != agent:
                found.append(message)
        return sorted(found, key=lambda message: message.seq)

    def pending(self, agent: str, now: float) -> int:
        """How many messages wait for ``agent``: a count of what was not acknowledged, no more. None for nobody."""
        return len(self.waiting(agent, now)) if agent else 0


def delivered(mail: Mail, seq: int, sent: MessageSent) -> Mail:
    """``mail`` with one more message. Total: at a bound the oldest goes, `core.messages` refuses before that."""
    message = Message(seq, sent)
    if sent.to is None:
        chat = (*mail.chat, message)[-constants.MAX_RETAINED_CHAT :]
        first = next(at for at, one in enumerate(chat) if near(one.sent.at, sent.at, constants.CHAT_RETENTION_SECONDS))
        mail = replace(mail, chat=chat[first:])
    else:
        mail = _enclosed(mail, message, sent.to)
    if sent.origin:
        way, most = (sent.origin, sent.to or ""), constants.MAX_REMEMBERED_READERS
        mail = replace(mail, arrived=mail.arrived.put(way, sent.at, sent.number, capacity=most))
    if sent.to and sent.about:
        keep_s, most = constants.NOTICE_COALESCE_SECONDS, constants.MAX_REMEMBERED_NOTICES
        about = (sent.to, sent.about)
        mail = replace(mail, noticed=mail.noticed.put(about, sent.at, None, keep_s=keep_s, capacity=most))
    return mail


def _enclosed(mail: Mail, message: Message, to: str) -> Mail:
    """With ``message`` in its box. A box that is full makes room itself, before anybody else's has to."""
    notice = message.notice
    order, capacity, most = (
        (mail.notices, constants.MAX_NOTICES, constants.MAX_MAILBOX_NOTICES)
        if notice
        else (mail.letters, constants.MAX_LETTERS, constants.MAX_MAILBOX_LETTERS)
    )
    box, over = _bounded((*mail.box(to), message), most, notice=notice)
    before = _all_without(order, over)
    order, gone = before.put_and_shed(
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
    """``mail`` after ``event``: the watermark rises or stays (Spec: INV-DG-3), what lies below it is done with."""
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
    """`Mail` as a snapshot holds it: every message that waits, in order, and the watermarks."""

    messages: list[Message] = []
    watermarks: list[tuple[str, float, int]] = []
    noticed: list[tuple[tuple[str, str], float, None]] = []
    arrived: list[tuple[tuple[str, str], float, int]] = []


def image(mail: Mail) -> MailImage:
    messages = [*mail.chat, *(message for box in mail.boxes.values() for message in box)]
    messages.sort(key=lambda message: message.seq)
    return MailImage(messages, list(mail.watermarks.items()), list(mail.noticed.items()), list(mail.arrived.items()))


def restored(written: MailImage) -> Mail:
    """The mail that was written down, within today's bounds."""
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
    """``seq``: its number, that of its event."""

    seq: int
    added: NoteAdded

    def document(self) -> dict[str, Any]:
        return {"seq": self.seq, **asdict(self.added)}


class Board(msgspec.Struct, frozen=True):
    """``notes`` and ``offers``, oldest first; an offer that ended may still stand there."""

    notes: tuple[Note, ...] = ()
    offers: tuple[ResourceOffered, ...] = ()

    def open_offers(self, now: float) -> Iterator[ResourceOffered]:
        """Those that have not ended; what a clock gone wild offered has."""
        return (offer for offer in self.offers if now < offer.expires_at <= now + constants.MAXIMUM_TTL_SECONDS)

    def said_last(self, agent: str) -> NoteAdded | None:
        """The newest note of ``agent``."""
        return next((note.added for note in reversed(self.notes) if note.added.agent == agent), None)


def offer_document(offer: ResourceOffered) -> dict[str, Any]:
    told = asdict(offer)
    return {"offered_at": told.pop("at")} | told


def noted(board: Board, seq: int, added: NoteAdded) -> Board:
    """``board`` with one more note. The oldest goes: of the task, of the agent, of all."""
    notes = [note for note in board.notes if note.added.at > added.at - constants.NOTE_RETENTION_SECONDS]
    notes.append(Note(seq, added))
    task = (added.namespace, added.task_id)
    of_task = [note.seq for note in notes if (note.added.namespace, note.added.task_id) == task] if task[1] else []
    over = set(of_task[: -constants.MAX_TASK_NOTES])
    of_agent = [note.seq for note in notes if note.added.agent == added.agent and note.seq not in over]
    over.update(of_agent[: -constants.MAX_AGENT_NOTES])
    return replace(board, notes=tuple([note for note in notes if note.seq not in over][-constants.MAX_NOTES :]))


def offered(board: Board, offer: ResourceOffered) -> Board:
    """``board`` with ``offer`` in the place of an earlier one of the same agent and name, and without what ended."""
    return replace(board, offers=(*_others(board, offer), offer)[-constants.MAX_RESOURCES :])


def withdrawn(board: Board, event: ResourceWithdrawn) -> Board:
    """``board`` without that offer, and without what ended."""
    return replace(board, offers=tuple(_others(board, event)))


def _others(board: Board, one: ResourceOffered | ResourceWithdrawn) -> Iterator[ResourceOffered]:
    return (offer for offer in board.open_offers(one.at) if _resource(offer) != _resource(one))


def _resource(one: ResourceOffered | ResourceWithdrawn) -> tuple[str, str, str]:
    return (one.namespace, one.agent, one.name)


def restored_board(notes: Iterable[Note], offers: Iterable[ResourceOffered]) -> Board:
    """The board that was written down, within today's bounds."""
    board = Board()
    for note in notes:
        board = noted(board, note.seq, note.added)
    for offer in offers:
        board = offered(board, offer)
    return board


# ---- decisions ----
