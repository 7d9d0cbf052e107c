"""Hold the state of unread messages, progress notes and resource offers, and apply events to it.

A "letter" is a message from one agent to another, a "notice" is a message from the hub itself, and "chat" is a
broadcast. Messages are numbered by the sequence number of their event in the journal.

Each table's size limit is enforced here, so the limits also hold after a replay or a restored snapshot (Spec:
INV-RR-2). No grant of a claim depends on these tables.
"""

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
    """A stored message. ``seq`` is the sequence number of its event."""

    seq: int
    sent: MessageSent

    @property
    def notice(self) -> bool:
        """True if the hub itself sent the message."""
        return self.sent.sender == constants.HUB_AGENT

    def document(self) -> dict[str, Any]:
        fields = ("sender", "to", "body", "client_msg_id", "client_timestamp")
        return {"seq": self.seq, "timestamp": self.sent.at} | {name: getattr(self.sent, name) for name in fields}


class Mail(msgspec.Struct, frozen=True):
    """The messages that the hub keeps, and how far each agent has read.

    Attributes:
        chat: the broadcasts, oldest first.
        boxes: recipient → its unacknowledged messages, oldest first.
        letters: number → recipient, for all messages from agents in ``boxes``. It enforces the overall limit.
        notices: the same for messages from the hub.
        watermarks: agent → the highest message number that it has acknowledged.
        noticed: the (recipient, subject) pairs of recent notices, so that a notice is not repeated.
        arrived: (relaying hub, recipient) → the last number that the hub has relayed, to recognise duplicates.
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

    def waiting(self, agent: str, now: float, after: int = 0, namespace: str | None = None) -> list[Message]:
        """List the unacknowledged messages for ``agent`` whose numbers are above ``after``, in order.

        ``namespace`` is the project in which the agent works, or '' for none. The broadcasts of other projects are left
        out, unless it is None.
        """
        after = max(after, self.watermark(agent))
        messages = [message for message in self.box(agent) if message.seq > after]
        for message in reversed(self.chat):
            if message.seq <= after or not near(message.sent.at, now, constants.CHAT_RETENTION_SECONDS):
                break
            is_in_reach = namespace is None or message.sent.namespace in ("", namespace)
            if message.sent.sender != agent and is_in_reach:
                messages.append(message)
        return sorted(messages, key=lambda message: message.seq)

    def pending(self, agent: str, now: float) -> int:
        """Count the unacknowledged messages for ``agent``; 0 for an empty name."""
        return len(self.waiting(agent, now)) if agent else 0


def delivered(mail: Mail, seq: int, sent: MessageSent) -> Mail:
    """Return ``mail`` with the message added.

    This never fails. At a limit, the oldest message is evicted, although `decide_send` refuses a new letter before
    that.
    """
    message = Message(seq, sent)
    if sent.to is None:
        chat = (*mail.chat, message)[-constants.MAX_RETAINED_CHAT :]
        keep_s = constants.CHAT_RETENTION_SECONDS
        first_kept = next(index for index, kept in enumerate(chat) if near(kept.sent.at, sent.at, keep_s))
        mail = replace(mail, chat=chat[first_kept:])
    else:
        mail = _put_in_inbox(mail, message, sent.to)
    # ``origin`` is the hub that relayed the message, and ``number`` is the message's number there.
    if sent.origin:
        route, capacity = (sent.origin, sent.to or ""), constants.MAX_REMEMBERED_READERS
        mail = replace(mail, arrived=mail.arrived.put(route, sent.at, sent.number, capacity=capacity))
    # Only a notice has a subject, which is in ``about``.
    if sent.to and sent.about:
        keep_s, capacity = constants.NOTICE_COALESCE_SECONDS, constants.MAX_REMEMBERED_NOTICES
        about = (sent.to, sent.about)
        mail = replace(mail, noticed=mail.noticed.put(about, sent.at, None, keep_s=keep_s, capacity=capacity))
    return mail


def _put_in_inbox(mail: Mail, message: Message, to: str) -> Mail:
    """Return ``mail`` with ``message`` in the inbox of ``to``.

    The limit of this inbox is applied before the overall limit. So a full inbox loses its own oldest message, rather
    than evicting a message from another inbox.
    """
    is_notice = message.notice
    recipients_by_seq, capacity, box_capacity = (
        (mail.notices, constants.MAX_NOTICES, constants.MAX_MAILBOX_NOTICES)
        if is_notice
        else (mail.letters, constants.MAX_LETTERS, constants.MAX_MAILBOX_LETTERS)
    )
    box, dropped = _trim_box((*mail.box(to), message), box_capacity, notice=is_notice)
    trimmed = _all_without(recipients_by_seq, dropped)
    recipients_by_seq, evicted = trimmed.put_and_evict(
        message.seq, message.sent.at, to, keep_s=constants.LETTER_RETENTION_SECONDS, capacity=capacity
    )
    boxes = mail.boxes.set(to, box)
    for seq, recipient in evicted:
        boxes = _without_message(boxes, recipient, seq)
    return replace(
        mail,
        boxes=boxes,
        letters=mail.letters if is_notice else recipients_by_seq,
        notices=recipients_by_seq if is_notice else mail.notices,
    )


def _without_message(boxes: Map[str, tuple[Message, ...]], to: str, seq: int) -> Map[str, tuple[Message, ...]]:
    left = tuple(message for message in boxes[to] if message.seq != seq)
    return boxes.set(to, left) if left else boxes.delete(to)


def _trim_box(box: tuple[Message, ...], most: int, *, notice: bool) -> tuple[tuple[Message, ...], list[int]]:
    """Keep only the newest ``most`` notices in ``box``, or the newest ``most`` letters if ``notice`` is false.

    Return the trimmed box, and the numbers of the dropped messages.
    """
    same_kind = [message.seq for message in box if message.notice is notice]
    dropped = same_kind[: max(len(same_kind) - most, 0)]
    return (tuple(message for message in box if message.seq not in dropped), dropped) if dropped else (box, dropped)


def _all_without(recipients_by_seq: ExpiringMap[int, str], seqs: Iterable[int]) -> ExpiringMap[int, str]:
    for seq in seqs:
        recipients_by_seq = recipients_by_seq.without(seq)
    return recipients_by_seq


def acknowledged(mail: Mail, event: MessageAcknowledged) -> Mail:
    """Raise the agent's watermark, and drop its messages up to there. A watermark never falls (Spec: INV-DG-3)."""
    upto = max(event.seq, mail.watermark(event.agent))
    watermarks = mail.watermarks.put(event.agent, event.at, upto, capacity=constants.MAX_REMEMBERED_READERS)
    box = mail.box(event.agent)
    unread = tuple(message for message in box if message.seq > upto)
    read = [message.seq for message in box if message.seq <= upto]
    boxes = mail.boxes
    if read:
        boxes = boxes.set(event.agent, unread) if unread else boxes.delete(event.agent)
    return replace(
        mail,
        boxes=boxes,
        letters=_all_without(mail.letters, read),
        notices=_all_without(mail.notices, read),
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
    messages = [*box for box in (mail.chat, *mail.boxes.values())]
    messages.sort(key=lambda message: message.seq)
    return MailImage(messages, list(mail.watermarks.items()), list(mail.noticed.items()), list(mail.arrived.items()))


def restored(written: MailImage) -> Mail:
    """Rebuild the mail from a snapshot, applying the current size limits."""
    mail = Mail()
    for message in written.messages:
        mail = delivered(mail, message.seq, message.sent)
    return replace(
        mail,
        watermarks=ExpiringMap.of(written.watermarks),
        noticed=ExpiringMap.of(written.noticed),
        arrived=ExpiringMap.of(written.arrived),
    )


# ---- notes and resources on offer ----


class Note(msgspec.Struct, frozen=True, gc=False):
    """A stored note. ``seq`` is the sequence number of its event."""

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

        A wrong clock may have given an offer an impossibly late expiry. Such an offer counts as expired.
        """
        return (offer for offer in self.offers if now < offer.expires_at <= now + constants.MAXIMUM_TTL_SECONDS)

    def last_note_of(self, agent: str) -> NoteAdded | None:
        """Return the newest note of ``agent``, or None."""
        return next((note.added for note in reversed(self.notes) if note.added.agent == agent), None)


def offer_document(offer: ResourceOffered) -> dict[str, Any]:
    fields = asdict(offer)
    return {"offered_at": fields.pop("at")} | fields


def with_note(board: Board, seq: int, added: NoteAdded) -> Board:
    """Return ``board`` with the note added.

    There are limits per task, per agent and in total. Each limit evicts the oldest notes.
    """
    notes = [note for note in board.notes if note.added.at > added.at - constants.NOTE_RETENTION_SECONDS]
    notes.append(Note(seq, added))
    task = (added.namespace, added.task_id)
    of_task = [note.seq for note in notes if (note.added.namespace, note.added.task_id) == task] if task[1] else []
    evicted = set(of_task[: -constants.MAX_TASK_NOTES])
    of_agent = [note.seq for note in notes if note.added.agent == added.agent and note.seq not in evicted]
    evicted.update(of_agent[: -constants.MAX_AGENT_NOTES])
    return replace(board, notes=tuple([note for note in notes if note.seq not in evicted][-constants.MAX_NOTES :]))


def with_offer(board: Board, offer: ResourceOffered) -> Board:
    """Return ``board`` with ``offer`` added, replacing the agent's earlier offer of that name. Drop expired offers."""
    return replace(board, offers=(*_other_open_offers(board, offer), offer)[-constants.MAX_RESOURCES :])


def withdrawn(board: Board, event: ResourceWithdrawn) -> Board:
    """Return ``board`` without the withdrawn offer, and without expired offers."""
    return replace(board, offers=tuple(_other_open_offers(board, event)))


def _other_open_offers(board: Board, event: ResourceOffered | ResourceWithdrawn) -> Iterator[ResourceOffered]:
    return (offer for offer in board.open_offers(event.at) if _resource_key(offer) != _resource_key(event))


def _resource_key(event: ResourceOffered | ResourceWithdrawn) -> tuple[str, str, str]:
    return (event.namespace, event.agent, event.name)


def restored_board(notes: Iterable[Note], offers: Iterable[ResourceOffered]) -> Board:
    """Rebuild the board from a snapshot, applying the current size limits."""
    board = Board()
    for note in notes:
        board = with_note(board, note.seq, note.added)
    for offer in offers:
        board = with_offer(board, offer)
    return board
