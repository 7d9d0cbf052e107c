"""Gather the facts that the pure functions `plan.plan` and `alerts.find` decide on. Start at `Planner.plan`.

The facts come from this machine's clones, from its ledger, and from the "owner", which is the hub that grants the
project's claims. The `OwnersWord` has those claims. A "colleague" is anybody on another machine.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from synapse_git.protocol.alerts import Alert
from synapse_hub.core.claim import Claim
from synapse_hub.lockable import alerts, merge_proofs, plan, plan_inputs
from synapse_hub.lockable.alerts import FileAtRisk
from synapse_hub.lockable.changes import ClaimPath, UnmergedChange
from synapse_hub.lockable.claim_steps import ClaimSteps
from synapse_hub.lockable.clone_refs import CloneRefs
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.known_claims import is_colleagues
from synapse_hub.lockable.ledger import ClaimEnd
from synapse_hub.lockable.merge_questions import MergeAnswers, MergeQuestion
from synapse_hub.lockable.owner import OwnersWord
from synapse_hub.lockable.plan_inputs import PlanFacts
from synapse_hub.lockable.project_state import ProjectState
from synapse_hub.lockable.surroundings import Surroundings


class PassInputs(NamedTuple):
    """All that `Planner` reads. While these stay the same, a pass has nothing to send, show or store.

    The first three fields have one item for each clone. The plan does not depend on ``counts_of_made_files``, but the
    ledger must be stored when it has learned of a new file.
    """

    changes: list[list[UnmergedChange]]
    refs: list[CloneRefs | None]
    counts_of_made_files: list[int]
    announced: Sequence[UnmergedChange]
    users_files: list[FileAtRisk]
    claims: list[Claim]
    ends: list[ClaimEnd]
    merge_question: MergeQuestion
    is_owner_in_contact: bool


class Planner:
    """Plans for one project. Only the project's worker uses it. Methods may raise `SynapseError` and `OSError`."""

    def __init__(self, state: ProjectState, around: Surroundings) -> None:
        self._state = state
        self._around = around
        self._merge_answers = MergeAnswers(state.owner, state.clones)

    @property
    def has_owners_answer(self) -> bool:
        """Whether the owner has said which versions of the changed files were merged last."""
        return self._merge_answers.is_answered

    def forget_answers(self) -> None:
        """Have the next plan ask the owner again."""
        self._merge_answers.expire()

    def inputs(self, word: OwnersWord, hints: Hints) -> PassInputs:
        ledger = self._state.ledger
        return PassInputs(
            changes=[clone.changes for clone in ledger.clones.values()],
            refs=[clone.refs for clone in self._state.clones.by_key.values()],
            counts_of_made_files=[len(clone.made) for clone in ledger.clones.values()],
            announced=hints.announced,
            users_files=self._users_files(word),
            claims=word.claims,
            ends=list(ledger.ends),
            merge_question=self._merge_answers.question(word),
            is_owner_in_contact=word.is_current,
        )

    def plan(self, word: OwnersWord, hints: Hints) -> ClaimSteps:
        """Return the steps to send. This also sets the state's ``live`` and ``known``, for `alerts` and the hooks."""
        state = self._state
        proved = merge_proofs.proved(state.clones.by_key.values(), word.claims)
        self._merge_answers.refresh(word)
        facts = PlanFacts(
            proved=proved,
            replaced_at_owner=self._merge_answers.replaced(),
            up_to_date=self._merge_answers.up_to_date(),
            users_files=[file.path for file in self._users_files(word)],
            announced=hints.announced,
        )
        plan_inputs.prepare(state, word, facts)
        # While the owner is out of contact, the claims stay as they are.
        if not word.is_current:
            return ClaimSteps(proved=[], takes=[], frees=[], reports=[], drops=[])
        return plan.plan(state.live, state.known)

    def alerts(self, word: OwnersWord, over_limit: Collection[ClaimPath]) -> list[Alert]:
        """Return the alerts as of the last `plan`. The limit on claims has left the files ``over_limit`` unclaimed."""
        state = self._state
        shown = self._around.alerts(state.repositories())
        # Only an ended claim raises an alert about a change that calls for no claim.
        all_changes = state.clones.changes() if state.known.ends else []
        return alerts.find(
            live=state.live,
            users_files=self._users_files(word),
            observed=[FileAtRisk.of(change) for change in all_changes],
            known=state.known,
            owners=self._merge_answers.for_alerts(state.live, shown),
            over_limit=over_limit,
        )

    def _users_files(self, word: OwnersWord) -> list[FileAtRisk]:
        """List the user's uncommitted files, but only if a colleague's claim or an ended one could put them at risk."""
        may_be_at_risk = self._state.ledger.ends or any(is_colleagues(claim) for claim in word.claims)
        if not may_be_at_risk:
            return []
        files = self._around.users_files(self._state.repositories())
        return [file for file in files if not self._has_only_merged_versions(file)]

    def _has_only_merged_versions(self, file: FileAtRisk) -> bool:
        clones = self._state.clones.by_key.values()
        return any(clone.checkouts.has_only_merged_versions(file.root, file.file) for clone in clones)
