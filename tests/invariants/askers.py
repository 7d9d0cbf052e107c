"""Claims that wait on a running hub."""

from __future__ import annotations

from synapse_hub.core.commands import TakeClaim
from synapse_hub.core.refusals import Refusal
from synapse_hub.waiting_claims import Deadline
from synapse_hub.writer import Answered
from tests.hub.services import Rig, give


class Asker:
    """A claim that waits, and whether it was answered."""

    def __init__(self, rig: Rig, command: TakeClaim, seconds: float = 60.0) -> None:
        self.answered: list[Answered] = []
        self.there = True
        rig.hub.submit(command, self.answered.append, Deadline(rig.hub.now() + seconds, lambda: self.there))
        settle(rig)

    @property
    def word(self) -> str:
        if not self.answered:
            return "waiting"
        outcome = self.answered[0].outcome
        return outcome.reason if isinstance(outcome, Refusal) else "granted"


def settle(rig: Rig) -> None:
    """Two trips through the writer: whatever was due between them has been done."""
    for _ in range(2):
        rig.do(give("no such task"))
