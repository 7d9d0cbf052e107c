"""Detect that this hub's journal was rolled back, from what its peers remember of it. Spec: INV-MH-1

Each response between hubs has the position of its sender's journal, and each request repeats the last one received. An
owner whose journal was behind that position when it started has forgotten claims that it granted.
"""

from __future__ import annotations

import logging
import secrets
from collections.abc import Callable

import msgspec

from synapse_hub.core.refusals import Refusal
from synapse_hub.writer import Hub

HEARD, STAMP = "synapse-heard", "synapse-stamp"
_ID_DIGITS = 8

log = logging.getLogger("synapse_hub")


class Stamp(msgspec.Struct, frozen=True, array_like=True):
    """The position ``seq`` of a hub's journal. ``life``: a random id of the process that reported it."""

    hub_id: str
    life: str
    incarnation: int
    seq: int

    def text(self) -> str:
        """Encode the stamp for a header."""
        return msgspec.json.encode(self).decode()


def parse(text: str) -> Stamp | None:
    """Decode the result of `Stamp.text`; None for anything else."""
    try:
        return msgspec.json.decode(text, type=Stamp)
    except msgspec.MsgspecError:
        return None


class RollbackCheck:
    """Compares this hub's journal with the stamps that its peers repeat. On the event loop only.

    ``owns`` tells whether this hub owns a team now. The age of a member's journal does not matter.
    """

    def __init__(self, hub: Hub, owns: Callable[[], bool]) -> None:
        self._hub = hub
        self._owns = owns
        self._life = secrets.token_hex(4)
        # By peer, the last stamp of its journal.
        self._heard: dict[str, str] = {}
        # Who heard of which event that this journal does not hold.
        self._missing: tuple[str, int] | None = None

    def stamp(self) -> str:
        """Encode the journal's position; '' after a rollback, so that peers keep the later one."""
        mark = self._hub.mark
        return "" if self._missing else Stamp(mark.hub_id[:_ID_DIGITS], self._life, mark.incarnation, mark.seq).text()

    def heard_of(self, peer: str) -> str:
        """The last stamp of the peer's journal, '' if none is known."""
        return self._heard.get(peer, "")

    def note_stamp(self, peer: str, text: str) -> None:
        """Remember a peer's stamp, unless a later one has overtaken it."""
        new, known = parse(text), parse(self.heard_of(peer))
        if new is not None and (known is None or known.life != new.life or known.seq < new.seq):
            self._heard[peer] = text

    def check(self, peer: str, text: str) -> bool:
        """Does this journal hold what the peer last heard of it?"""
        stamp = parse(text)
        if stamp is None or not self._owns() or self._is_held(stamp):
            return True
        if not self._missing:
            log.error("the journal was put back to an older state: %s heard of %s, which it does not hold", peer, text)
            self._missing = peer, stamp.seq
        return False

    def _is_held(self, stamp: Stamp) -> bool:
        mark = self._hub.mark
        if stamp.hub_id != mark.hub_id[:_ID_DIGITS] or stamp.incarnation < mark.incarnation:
            return True
        # What a process before this one wrote was there when this one began.
        reaches = self._hub.state.seq if stamp.life == self._life else self._hub.began_at
        # Event numbers rise with each import. The incarnation may not, if an old backup is restored on a new disk.
        return stamp.seq <= reaches

    def refusal(self, me: str) -> Refusal | None:
        """Make the refusal for all commands in teams, if a rollback was found. ``me``: this hub's name."""
        if not self._missing:
            return None
        peer, seq = self._missing
        return Refusal(
            "JOURNAL_UNAVAILABLE",
            f"the journal of {me} was put back to an older state: {peer} heard of its event {seq}, "
            "which it does not hold. It has forgotten what it granted since, so it grants nothing in a team",
            "synapse-git hub stop; then put the newest copy of the state directory back, whole, or go on from what "
            "is there: synapse-git hub import. Afterwards: synapse-git hub start",
        )
