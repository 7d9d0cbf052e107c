"""Helpers for testing claims that wait in a running hub."""

from synapse_hub.core.commands import TakeClaim
from synapse_hub.core.refusals import Refusal
from synapse_hub.waiting_claims import Deadline
from synapse_hub.writer import Answered
from tests.hub.services import Rig, give


class Asker:
    """Submits a claim that waits for up to ``seconds``. Set ``there`` to false to simulate a client that has left."""

    def __init__(self, rig: Rig, command: TakeClaim, seconds: float = 60.0) -> None:
        self.answered: list[Answered] = []
        self.there = True
        rig.hub.submit(command, self.answered.append, Deadline(rig.hub.now() + seconds, lambda: self.there))
        settle(rig)

    @property
    def word(self) -> str:
        """The outcome so far: "waiting", "granted", or the reason of the refusal."""
        if not self.answered:
            return "waiting"
        outcome = self.answered[0].outcome
        return outcome.reason if isinstance(outcome, Refusal) else "granted"


def settle(rig: Rig) -> None:
    """Let the hub's writer finish the work that is due, by sending two commands that have no effect."""
    for _ in range(2):
        rig.do(give("no such task"))
