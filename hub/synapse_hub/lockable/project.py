"""Make one project's claims and alerts agree with this machine's clones. Start at `ProjectReconciler.reconcile`.

A `Worker` calls that, one pass at a time. A pass reads the clones, plans which files to take, free and report, and
sends those steps to the "owner", which is the hub that grants the project's claims. The `OwnersWord` is what this
machine has last heard from it. A "colleague" is anybody on another machine.
"""

from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from synapse_git.base import os_paths
from synapse_git.base.constants import DEFAULT_WORKTREE
from synapse_git.repo import checkout, unused_worktrees
from synapse_hub.core.claim import Claim, machine_of, tree_key
from synapse_hub.lockable import alerts, merge_proofs, own_claims, plan, plan_inputs, scanning, sending
from synapse_hub.lockable.alerts import FileAtRisk
from synapse_hub.lockable.branches import CloneRefs
from synapse_hub.lockable.changes import ClaimPath, UnmergedChange
from synapse_hub.lockable.claim_steps import ClaimStep, ClaimSteps
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.ledger import ClaimEnd
from synapse_hub.lockable.merge_questions import MergeAnswers, MergeQuestion
from synapse_hub.lockable.owner import OwnersWord
from synapse_hub.lockable.plan_inputs import PlanFacts
from synapse_hub.lockable.project_state import ProjectState
from synapse_hub.lockable.sending import StepSender
from synapse_hub.lockable.step_order import StepOrder
from synapse_hub.lockable.surroundings import Surroundings
from synapse_hub.service.services import Services
from synapse_hub.service.team import colleagues_claims

# Each request changes the claims, so a pass plans again after it. This limit only guards against a loop.
_MAX_PLANS = 12


class _PassInputs(NamedTuple):
    """All that the steps and alerts of a pass depend on. A pass is skipped if these are as before.

    So if a plan or an alert gets a new input, add it here. The first three fields have one item for each clone.
    """

    changes: list[list[UnmergedChange]]
    counts_of_made_files: list[int]
    refs: list[CloneRefs | None]
    users_files: list[FileAtRisk]
    merge_question: MergeQuestion
    claims: list[Claim]
    is_owner_in_contact: bool
    announced: Sequence[UnmergedChange]
    ends: list[ClaimEnd]


class ProjectReconciler:
    """Runs the passes of one project. Other threads may only read ``has_reported``, and call `may_prove_more`.

    Attributes:
        has_reported: the owner had all reports at the end of the last pass.
    """

    def __init__(self, services: Services, around: Surroundings, state: ProjectState) -> None:
        self.has_reported = False
        self._services = services
        self._around = around
        self._state = state
        self._sender = StepSender(state, around)
        self._merge_answers = MergeAnswers(state.owner, state.clones)
        # The inputs for which all steps are done. None while steps are being sent, or if some are left to try again.
        self._settled_inputs: _PassInputs | None = None

    def reconcile(self, hints: Hints, on_protected: Callable[[], None]) -> bool:
        """Run one pass. Return false if something is left to try again. Raises: SynapseError, OSError.

        ``on_protected`` is called once the files are claimed and the alerts are shown, since a hook waits for that.
        A skipped pass does not call it.
        """
        word = own_claims.refresh(self._state)
        scanning.scan(self._state, word, hints)
        self._keep_watching()
        inputs = self._inputs(word, hints)
        if inputs == self._settled_inputs and not hints.is_thorough:
            return not self._state.clones.problems

        self._settled_inputs = None
        if hints.is_thorough:
            self._merge_answers.expire()
        try:
            is_done = self._apply(word, hints, on_protected)
        finally:
            self._state.save()
        if not is_done:
            return False
        self._settled_inputs = inputs
        return not self._state.clones.problems

    def may_prove_more(self) -> bool:
        """Return true if a pass might now find that a colleague's claimed file is merged."""
        state = self._state
        of_colleagues = [claim for claim in state.owner.claims() if machine_of(claim.holder) and not claim.revoked]
        reported = [claim for claim in of_colleagues if scanning.awaits_merge(claim)]
        if not reported:
            return False
        for claim in reported:
            is_new = claim not in state.known.claims
            if is_new or state.known.proved_of(claim):
                return True
        if self._settled_inputs is None:
            return True
        return any(clone.has_moved() for clone in state.clones.by_key.values())

    # ---- before planning ----

    def _keep_watching(self) -> None:
        """Have the hub watch the checkouts in which the user's very first save needs a claim or an alert."""
        state = self._state
        has_colleagues = self._has_colleagues_claims()
        worktrees = set()
        for entry in state.registered().worktrees:
            saves_matter = has_colleagues or entry.repository in state.clones.with_lockable
            if saves_matter and not unused_worktrees.is_unused(checkout.at(os_paths.from_wire(entry.root))):
                worktrees.add(entry.worktree)
        self._services.checkouts.always_watched[state.namespace] = worktrees

    def _has_colleagues_claims(self) -> bool:
        whole_project = tree_key(self._state.namespace, DEFAULT_WORKTREE)
        claims = colleagues_claims.reported(self._services)
        return any(claim.kind.is_lasting and claim.tree == whole_project for claim in claims)

    def _inputs(self, word: OwnersWord, hints: Hints) -> _PassInputs:
        ledger = self._state.ledger
        return _PassInputs(
            changes=[clone.changes for clone in ledger.clones.values()],
            counts_of_made_files=[len(clone.made) for clone in ledger.clones.values()],
            refs=[clone.refs for clone in self._state.clones.by_key.values()],
            users_files=self._users_files(word),
            merge_question=self._merge_answers.question(word),
            claims=word.claims,
            is_owner_in_contact=word.is_current,
            announced=hints.announced,
            ends=list(ledger.ends),
        )

    def _users_files(self, word: OwnersWord) -> list[FileAtRisk]:
        """List the user's uncommitted files, but only if a colleague's claim or an ended one could put them at risk."""
        has_colleagues = any(machine_of(claim.holder) for claim in word.claims)
        if not has_colleagues and not self._state.ledger.ends:
            return []
        files = self._around.users_files(self._state.repositories())
        return [file for file in files if not self._has_only_merged_versions(file)]

    def _has_only_merged_versions(self, file: FileAtRisk) -> bool:
        clones = self._state.clones.by_key.values()
        return any(clone.checkouts.has_only_merged_versions(file.root, file.file) for clone in clones)

    # ---- plan and apply ----

    def _apply(self, word: OwnersWord, hints: Hints, on_protected: Callable[[], None]) -> bool:
        """Plan and send steps until none is left. Return false if a request should be tried again."""
        self.has_reported = False
        has_unreported_merges = word.is_current and not self._sender.report_replaced()
        order = StepOrder()
        is_protected = False
        for _ in range(_MAX_PLANS):
            steps = self._plan(word, hints)
            if urgent := order.next_urgent(steps):
                word = self._send(urgent, order)
                continue
            if not is_protected:
                self._show_alerts(word, order.over_limit(steps))
                on_protected()
                is_protected = True
            if others := order.next_other(steps):
                word = self._send(others, order)
                continue
            # The reports that are still in the plan were refused.
            self.has_reported = word.is_current and not steps.reports
            has_open_question = word.is_current and not self._merge_answers.is_answered
            return not (has_unreported_merges or has_open_question or order.needs_retry)
        return False

    def _plan(self, word: OwnersWord, hints: Hints) -> ClaimSteps:
        """Update the state's `live` and `known`, and return the steps that they call for."""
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
        # While the owner is out of contact, the claims stay as they are. The alerts still need the updated state.
        if not word.is_current:
            return ClaimSteps(proved=[], takes=[], frees=[], reports=[], drops=[])
        steps = plan.plan(state.live, state.known)
        return steps._replace(reports=[step for step in steps.reports if not self._sender.was_delivered(step)])

    def _send(self, steps: Sequence[ClaimStep], order: StepOrder) -> OwnersWord:
        """Send steps, and return the claims after them."""
        was_refused = False
        for step in steps:
            if refusal := self._sender.send(step):
                order.note_refusal(step, refusal)
                was_refused = True
        # The answer to a request says nothing about other claims, so wait for the owner's feed.
        if was_refused or any(sending.concerns_colleague(step) for step in steps):
            self._state.owner.catch_up()
        return own_claims.refresh(self._state)

    def _show_alerts(self, word: OwnersWord, over_limit: Collection[ClaimPath]) -> None:
        state = self._state
        repositories = state.repositories()
        owners_versions = self._merge_answers.for_alerts(state.live, shown=self._around.alerts(repositories))
        users_files = self._users_files(word)
        with state.lock:
            # These are needed only for the alerts about claims that have ended.
            observed = [FileAtRisk.of(change) for change in state.clones.changes()] if state.known.ends else []
        found = alerts.find(state.live, users_files, observed, state.known, owners_versions, over_limit)
        self._around.show(repositories, found)
