"""Define the lines of a feed, the stream of changes that one hub sends to another. Each line is a JSON document.

The sender is in `feed`, and the receiver in `feed_client`. ``seq`` is the number of an event in the sender's journal.
The "lease clock" is the clock by which the sender's claims expire.
"""

from typing import Annotated, get_args

import msgspec

from synapse_hub.core.claim import Claim

CURSOR = "synapse-cursor"
"""The header in which the request for a feed repeats the last `UpTo.cursor`."""


class FeedLine(msgspec.Struct, frozen=True, gc=False, tag_field="kind"):
    """The base of all lines. Times are by the sender's clock, and agents are named as the receiver knows them."""


class FeedStart(FeedLine, frozen=True, tag="snapshot"):
    """The start of a feed. It is followed by all claims as of the event ``seq``, unless ``resumed`` is set.

    Attributes:
        hub_id: the id of the sender's journal.
        now: the time on the sender's lease clock.
        resumed: only the changes since the request's cursor follow.
    """

    hub_id: str
    seq: int
    now: float
    resumed: bool = False


class Claimed(FeedLine, frozen=True, tag="claimed"):
    """The present state of a claim. ``host`` is the hub whose agent holds the claim."""

    host: str
    claim: Claim


class Freed(FeedLine, frozen=True, tag="freed"):
    """Nobody holds the task any more."""

    namespace: str
    task_id: str


class FeedMessage(FeedLine, frozen=True, tag="letter"):
    """A message for an agent of the receiving hub. ``seq`` is the message's number at the sending hub."""

    seq: int
    sender: str
    to: str
    body: str


class Outlines(FeedLine, frozen=True, tag="outlines"):
    """An update of the line ranges that machines have changed (see `outline_relay`)."""

    update: msgspec.Raw


class UpTo(FeedLine, frozen=True, tag="up_to"):
    """The end of a batch: all changes up to the event ``seq`` have been sent.

    Attributes:
        now: the time on the sender's lease clock at which the batch was current.
        owns: the namespaces in which the sender says that it grants the claims. Spec: INV-CR-4
        stamp: the position of the sender's journal, for `RollbackCheck`.
        urls: the addresses of the sender and its standby hubs, if one of those can take over.
        moved: the receiver's namespaces that the sender has transferred to another hub.
        edits: the ``edits`` setting of each namespace in which the receiver is a member.
        new_url: the sender's new address, if it has moved its listener.
        machines: the members of the receiver's teams, or None if they have not changed.
        cursor: the position from which the next connection can resume.
        more: whether more outlines will follow in the next batch.
    """

    seq: int
    now: float
    owns: tuple[str, ...] = ()
    stamp: str = ""
    urls: tuple[str, ...] = ()
    moved: tuple[str, ...] = ()
    edits: dict[str, str] = {}
    new_url: str = ""
    machines: tuple[str, ...] | None = None
    cursor: Annotated[str, msgspec.Meta(pattern=r"\A[!-~]{0,200}\Z")] = ""
    more: bool = False


AnyLine = FeedStart | Claimed | Freed | FeedMessage | Outlines | UpTo
_KINDS = {line.__struct_config__.tag for line in get_args(AnyLine)}


class _Kind(msgspec.Struct):
    kind: str


def decode_line(text: str) -> AnyLine | None:
    """Parse one line of a feed. Return None for a kind of line that a later release has added.

    Raises: msgspec.MsgspecError.
    """
    try:
        line: AnyLine = msgspec.json.decode(text, type=AnyLine)
    except msgspec.ValidationError:
        if msgspec.json.decode(text, type=_Kind).kind in _KINDS:
            raise
        return None
    return line


def encode_line(line: AnyLine) -> bytes:
    return msgspec.json.encode(line) + b"\n"
