"""Plan and send steps in rounds, until a project's claims agree with this machine's changes. Start at `StepRounds`.

A step is one request to the "owner", which is the hub that grants the claims. Each step changes the claims, so a round
sends the steps of one kind, fetches the claims, and plans again.
"""

from collections.abc import Callable, Sequence

from synapse_hub.lockable import own_claims, sending
from synapse_hub.lockable.changes import ClaimPath
from synapse_hub.lockable.claim_steps import ClaimStep, ClaimSteps
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.owner import OwnersWord
from synapse_hub.lockable.planner import Planner
from synapse_hub.lockable.project_state import ProjectState
from synapse_hub.lockable.sending import StepSender
from synapse_hub.lockable.step_order import StepOrder

# This limit only guards against a loop.
_MAX_ROUNDS = 12


class StepRounds:
    """The rounds of one pass. Creating it makes the first plan. Methods may raise `SynapseError` and `OSError`.

    Attributes:
        word: the project's claims after the last round.
    """

    def __init__(
        self, state: ProjectState, planner: Planner, sender: StepSender, word: OwnersWord, hints: Hints
    ) -> None:
        self.word = word
        self._state = state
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

    @property
    def over_limit(self) -> set[ClaimPath]:
        """The files that could not be taken because of the limit on claims."""
        return self._order.over_limit(self._plan)

    @property
    def has_reported(self) -> bool:
        """Whether the owner has the present report of each held file."""
        return self.word.is_current and not self._plan.reports

    @property
    def needs_retry(self) -> bool:
        has_unsent_steps = bool(self._order.next_any(self._plan))
        has_open_question = self.word.is_current and not self._planner.has_owners_answer
        return has_unsent_steps or has_open_question or self._order.needs_retry

    def _send_all(self, choose: Callable[[ClaimSteps], Sequence[ClaimStep]]) -> None:
        for _ in range(_MAX_ROUNDS):
            steps = choose(self._plan)
            if not steps:
                return
            self._send(steps)
            self.word = own_claims.refresh(self._state)
            self._plan = self._new_plan()

    def _send(self, steps: Sequence[ClaimStep]) -> None:
        was_refused = False
        for step in steps:
            if refusal := self._sender.send(step):
                self._order.note_refusal(step, refusal)
                was_refused = True
        # The answer to a request says nothing about other machines' claims, so wait for the owner's feed.
        if was_refused or any(sending.concerns_colleague(step) for step in steps):
            self._state.owner.catch_up()

    def _new_plan(self) -> ClaimSteps:
        plan = self._planner.plan(self.word, self._hints)
        return plan._replace(reports=[step for step in plan.reports if not self._sender.was_delivered(step)])
