"""Plan and send steps in rounds, until a project's claims agree with this machine's changes. Start at `StepRounds`.

A step is one request to the "owner", which is the hub that grants the claims. Each step changes the claims, so a round
sends the steps of one kind, fetches the claims, and plans again.
"""

from collections.abc import Callable, Sequence

from synapse_git.protocol.alerts import Alert
from synapse_hub.lockable import own_claims, sending
from synapse_hub.lockable.claim_steps import ClaimStep, ClaimSteps
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.owner import OwnersWord
from synapse_hub.lockable.planner import Planned, Planner
from synapse_hub.lockable.sending import StepSender
from synapse_hub.lockable.step_order import StepOrder

# This limit only guards against a loop.
_MAX_ROUNDS = 12


class StepRounds:
    """The rounds of one pass. Creating it makes the first plan. Methods may raise `SynapseError` and `OSError`."""

    def __init__(self, planner: Planner, sender: StepSender, word: OwnersWord, hints: Hints) -> None:
        self._word = word
        self._planner = planner
        self._sender = sender
        self._hints = hints
        self._order = StepOrder()
        self._plan = self._new_plan()

    def send_urgent(self) -> None:
        """Send the steps that a hook waits for."""
        self._send_all(self._order.next_urgent)

    def send_rest(self) -> None:
        self._send_all(self._order.next_any)

    def find_alerts(self) -> list[Alert]:
        """Return the alerts for the claims as they are after the last round."""
        return self._planner.find_alerts(self._plan.inputs, self._order.over_limit(self._plan.steps))

    @property
    def has_reported(self) -> bool:
        """Whether the owner has the present report of each held file."""
        return self._word.is_current and not self._plan.steps.reports

    @property
    def needs_retry(self) -> bool:
        has_unsent_steps = bool(self._order.next_any(self._plan.steps))
        has_open_question = self._word.is_current and not self._planner.merge_answers.is_answered
        return has_unsent_steps or has_open_question or self._order.needs_retry

    def _send_all(self, choose: Callable[[ClaimSteps], Sequence[ClaimStep]]) -> None:
        for _ in range(_MAX_ROUNDS):
            steps = choose(self._plan.steps)
            if not steps:
                return
            self._send(steps)
            self._word = own_claims.refresh(self._planner.state)
            self._plan = self._new_plan()

    def _send(self, steps: Sequence[ClaimStep]) -> None:
        was_refused = False
        for step in steps:
            if refusal := self._sender.send(step):
                self._order.note_refusal(step, refusal)
                was_refused = True
        # The answer to a request says nothing about other machines' claims, so wait for the owner's feed.
        if was_refused or any(sending.concerns_colleague(step) for step in steps):
            self._planner.state.owner.catch_up()

    def _new_plan(self) -> Planned:
        steps, inputs = self._planner.make_plan(self._word, self._hints)
        undelivered = [report for report in steps.reports if not self._sender.was_delivered(report)]
        return Planned(steps._replace(reports=undelivered), inputs)
