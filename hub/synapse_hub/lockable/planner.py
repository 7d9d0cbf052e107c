"""Gather the facts about a project, and have the pure modules `plan` and `alerts` decide on them. Start at `Planner`.

The facts come from this machine's clones, from its ledger, and from the "owner", which is the hub that grants the
project's claims. The `OwnersWord` has those claims.
"""

from collections.abc import Collection
from typing import NamedTuple

from synapse_git.protocol.alerts import Alert
from synapse_hub.lockable import alerts, merge_proofs, plan, plan_inputs, users_edits
from synapse_hub.lockable.alerts import FileAtRisk
from synapse_hub.lockable.changes import ClaimPath
from synapse_hub.lockable.claim_steps import ClaimSteps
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


class Planner(NamedTuple):
    """Plans for one project. Only the project's worker uses it. Methods may raise `SynapseError` and `OSError`.

    Attributes:
        merge_answers: what the owner knows about the last merged version of each changed file.
    """

    state: ProjectState
    around: Surroundings
    merge_answers: MergeAnswers

    def make_plan(self, word: OwnersWord, hints: Hints) -> Planned:
        """Decide on the next steps, and publish their inputs in the state, where hooks read them."""
        inputs = plan_inputs.prepare(self.state, word, self._facts(word, hints))
        self.state.known, self.state.live = inputs.known, inputs.live
        # While the owner is out of contact, the claims stay as they are.
        steps = plan.plan(inputs.live, inputs.known) if word.is_current else _NO_STEPS
        return Planned(steps, inputs)

    def _facts(self, word: OwnersWord, hints: Hints) -> PlanFacts:
        proved = merge_proofs.proved(self.state.clones.by_key.values(), word.claims)
        self.merge_answers.refresh(word)
        return PlanFacts(
            proved=proved,
            replaced_at_owner=self.merge_answers.replaced(),
            up_to_date=self.merge_answers.up_to_date(),
            users_files=[file.path for file in users_edits.at_risk(self.state, self.around, word.claims)],
            announced=hints.announced,
        )

    def find_alerts(self, inputs: PlanInputs, over_limit: Collection[ClaimPath]) -> list[Alert]:
        """Return the alerts for a plan's ``inputs``. ``over_limit`` has the files that the limit on claims kept out."""
        shown_so_far = self.around.alerts(self.state.repositories())
        unfetched_versions = self.merge_answers.for_alerts(inputs.live, shown_so_far)
        return alerts.find(
            live=inputs.live,
            known=inputs.known,
            users_files=users_edits.at_risk(self.state, self.around, inputs.known.claims),
            observed=self._all_changed_files() if inputs.known.ends else [],
            owners=unfetched_versions,
            over_limit=over_limit,
        )

    def _all_changed_files(self) -> list[FileAtRisk]:
        """List the changed files, even those that call for no claim. Only the alerts about ended claims need them."""
        return [FileAtRisk.of(change) for change in self.state.clones.changes()]
