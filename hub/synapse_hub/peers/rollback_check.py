"""Detect that this hub's journal was rolled back, by using what its peers remember. Spec: INV-MH-1

The owner of a team is the hub that grants the team's claims. If its journal is restored from an old backup, it has
forgotten claims that it granted, and must not grant any more.

To detect this, each response between hubs carries a "stamp" in the `STAMP` header: the position of the sender's
journal. Each request echoes the last stamp received, in the `HEARD` header. If an owner's journal was behind that
position when the owner started, the journal was rolled back.
"""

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
    """A position in a hub's journal.

    Attributes:
        life: a random id of the hub process that reported the position.
        incarnation: a number that rises when the journal is imported or repaired.
        seq: the number of the journal's last event.
    """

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
    """Compares this hub's journal with the stamps that its peers echo. Use it only on the event loop.

    ``owns`` returns true if this hub currently owns a team. A mere member's journal may be out of date without harm.
    """

    def __init__(self, hub: Hub, owns: Callable[[], bool]) -> None:
        self._hub = hub
        self._owns = owns
        self._life = secrets.token_hex(4)
        # The latest stamp received from each peer.
        self._peer_stamps: dict[str, str] = {}
        # Set once a rollback is detected: the peer that revealed it, and the event number that this journal lacks.
        self._missing_event: tuple[str, int] | None = None

    def stamp(self) -> str:
        """Return this journal's encoded stamp. After a rollback, return '', so that peers keep their later stamp."""
        mark = self._hub.mark
        stamp = Stamp(mark.hub_id[:_ID_DIGITS], self._life, mark.incarnation, mark.seq)
        return "" if self._missing_event else stamp.text()

    def heard_of(self, peer: str) -> str:
        """Return the latest stamp received from the peer, or '' if there is none."""
        return self._peer_stamps.get(peer, "")

    def note_stamp(self, peer: str, text: str) -> None:
        """Remember a peer's stamp, unless a later stamp from the same process has already arrived."""
        new, known = parse(text), parse(self.heard_of(peer))
        if new is not None and (known is None or known.life != new.life or known.seq < new.seq):
            self._peer_stamps[peer] = text

    def check(self, peer: str, text: str) -> bool:
        """Return false, and record the rollback, if the stamp ``text`` that ``peer`` has echoed reveals one."""
        stamp = parse(text)
        if stamp is None or not self._owns() or self._journal_reaches(stamp):
            return True
        if not self._missing_event:
            log.error("the journal was put back to an older state: %s heard of %s, which it does not hold", peer, text)
            self._missing_event = peer, stamp.seq
        return False

    def _journal_reaches(self, stamp: Stamp) -> bool:
        """Return true unless the stamp names an event that this journal should have, but lacks."""
        mark = self._hub.mark
        # A stamp of another journal, or from before an import or repair, proves nothing.
        if stamp.hub_id != mark.hub_id[:_ID_DIGITS] or stamp.incarnation < mark.incarnation:
            return True
        # If an earlier process issued the stamp, its event must already have been in the journal when this process
        # began to grant claims. `began_at` is the number of the last event at that time.
        last_seq = self._hub.state.seq if stamp.life == self._life else self._hub.began_at
        # Compare event numbers, which rise with each import. The incarnation may fail to rise if an old backup is
        # restored on a new disk.
        return stamp.seq <= last_seq

    def refusal(self, me: str) -> Refusal | None:
        """Return the refusal for all team commands if a rollback was detected, else None. ``me`` is this hub's name."""
        if not self._missing_event:
            return None
        peer, seq = self._missing_event
        return Refusal(
            "JOURNAL_UNAVAILABLE",
            f"the journal of {me} was put back to an older state: {peer} heard of its event {seq}, "
            "which it does not hold; it has forgotten what it granted since, so it grants nothing in a team",
            "synapse-git hub stop; then put the newest copy of the state directory back, whole, or go on from what "
            "is there: synapse-git hub import. Afterwards: synapse-git hub start",
        )
