"""Gather the facts about a project, and have the pure modules `plan` and `alerts` decide on them. Start at `Planner`.

The facts come from this machine's clones, from its ledger, and from the "owner", which is the hub that grants the
project's claims. The `OwnersWord` has those claims.
"""

from collections.abc import Collection
from typing import NamedTuple

from synapse_git.protocol.alerts import Alert
from synapse_hub.lockable import alerts, ledger_upkeep, merge_proofs, plan, plan_inputs, users_edits
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.claim_steps import ClaimSteps
from synapse_hub.lockable.files_at_risk import FileAtRisk
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.merge_questions import MergeAnswers
from synapse_hub.lockable.owner import OwnersWord
from synapse_hub.lockable.plan_inputs import PlanFacts, PlanInputs
from synapse_hub.lockable.project_state import ProjectState
from synapse_hub.lockable.surroundings import Surroundings

_NO_STEPS = ClaimSteps(proved=[], takes=[], frees=[], reports=[], drops=[])


class Planned(NamedTuple):
    """The ``steps`` to send to the owner, and the ``inputs`` that they were decided on."""

    steps: ClaimSteps
    inputs: PlanInputs


class Planner:
    """Plans for one project. Only the project's worker uses it. Methods may raise `SynapseError` and `OSError`.

    Attributes:
        merge_answers: what the owner knows about the last merged version of each changed file.
    """

    def __init__(self, state: ProjectState, around: Surroundings) -> None:
        self.state = state
        self.around = around
        self.merge_answers = MergeAnswers(state.owner, state.clones)

    def make_plan(self, word: OwnersWord, hints: Hints) -> Planned:
        """Update the ledger, and decide on the next steps."""
        state = self.state
        self.merge_answers.refresh(word)
        users_files = [file.path for file in users_edits.at_risk(state, self.around, word.claims)]
        ledger_upkeep.update(state, word, users_files, overwritten=self.merge_answers.replaced())

        facts = PlanFacts(
            claims=word.claims,
            proved=merge_proofs.proved(state.clones.by_key.values(), word.claims),
            up_to_date=self.merge_answers.up_to_date(),
            announced=hints.announced,
        )
        inputs = plan_inputs.read(state, facts)
        # Hooks read these two in their own threads.
        state.known, state.live = inputs.known, inputs.live

        # While the owner is out of contact, the claims stay as they are.
        steps = plan.plan(inputs.live, inputs.known) if word.is_current else _NO_STEPS
        return Planned(steps, inputs)

    def find_alerts(self, inputs: PlanInputs, over_limit: Collection[ClaimPath]) -> list[Alert]:
        """Return the alerts for a plan's ``inputs``. ``over_limit`` has the files that the limit on claims kept out."""
        shown_so_far = self.around.alerts(self.state.repositories())
        # Only the alerts about ended claims need the changes that call for no claim.
        all_changes = self.state.clones.changes() if inputs.known.ends else []
        return alerts.find(
            live=inputs.live,
            known=inputs.known,
            users_files=users_edits.at_risk(self.state, self.around, inputs.known.claims),
            all_changed_files=[FileAtRisk.of(change) for change in all_changes],
            unfetched=self.merge_answers.for_alerts(inputs.live, shown_so_far),
            over_limit=over_limit,
        )
