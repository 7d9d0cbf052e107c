"""Run the hub's pure core without a hub or a database, by itself or as the base class of a state machine."""

from hypothesis.stateful import RuleBasedStateMachine

from synapse_hub.core.commands import Command
from synapse_hub.core.decide import decide
from synapse_hub.core.refusals import Outcome
from synapse_hub.core.state import State, apply_all
from synapse_hub.journal.rows_and_snapshots import GENESIS, Record, seal


class Core:
    """Drives `decide` and `apply`. Each event is encoded as a journal row and decoded before it is applied."""

    def __init__(self) -> None:
        super().__init__()
        self.state = State()
        self.rows: list[Record] = []
        self.now = 1000.0

    def do(self, command: Command) -> Outcome:
        outcome = decide(self.state, command, self.now)
        first = len(self.rows)
        for event in outcome.events:
            previous = self.rows[-1].hash if self.rows else GENESIS
            self.rows.append(seal(event, len(self.rows) + 1, 1, "batch", previous))
        self.state = apply_all(self.state, [row.event() for row in self.rows[first:]])
        return outcome


class CoreMachine(Core, RuleBasedStateMachine):
    """A `Core` to which a subclass adds rules."""
