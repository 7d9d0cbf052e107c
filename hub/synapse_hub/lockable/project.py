"""Make one project's claims and alerts agree with this machine's clones. Start at `ProjectReconciler.reconcile`.

A `Worker` calls that, one pass at a time. A pass reads the clones, plans which files to take, free and report, and
sends those steps to the "owner", which is the hub that grants the project's claims. The `OwnersWord` is what this
machine has last heard from it. A "colleague" is anybody on another machine.
"""

from collections.abc import Callable

from synapse_hub.lockable import own_claims, pass_stamps, scanning, watching
from synapse_hub.lockable.applying import StepRounds
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.known_claims import ProjectClaims
from synapse_hub.lockable.owner import OwnersWord
from synapse_hub.lockable.pass_stamps import PassStamp
from synapse_hub.lockable.planner import Planner
from synapse_hub.lockable.project_state import ProjectState
from synapse_hub.lockable.sending import StepSender
from synapse_hub.lockable.surroundings import Surroundings
from synapse_hub.service.services import Services


class ProjectReconciler:
    """Runs the passes of one project. Other threads may only read ``has_reported``, and call `may_prove_more`.

    Attributes:
        has_reported: at the end of the last pass, the owner knew the present version of each held file.
    """

    def __init__(self, services: Services, around: Surroundings, state: ProjectState) -> None:
        self.has_reported = False
        self._services = services
        self._around = around
        self._state = state
        self._planner = Planner(state, around)
        self._sender = StepSender(state, around)
        # The state for which all steps are done. None while steps are being sent, or if some are left to try again.
        self._settled_stamp: PassStamp | None = None

    def reconcile(self, hints: Hints, on_protected: Callable[[], None]) -> bool:
        """Run one pass. Return false if something is left to try again. Raises: SynapseError, OSError.

        ``on_protected`` is called once the files are claimed and the alerts are shown, since a hook waits for that.
        A pass that stops early, since nothing has changed, does not call it.
        """
        word = own_claims.refresh(self._state)
        scanning.scan(self._state, word, hints)
        watching.keep_watching(self._services, self._state)

        stamp = pass_stamps.of(self._planner, word, hints)
        if hints.is_thorough:
            self._planner.merge_answers.expire()
        elif stamp == self._settled_stamp:
            return not self._state.clones.problems

        self._settled_stamp = None
        try:
            is_done = self._apply(word, hints, on_protected)
        finally:
            self._state.save()
        if is_done:
            self._settled_stamp = stamp
        return is_done and not self._state.clones.problems

    def _apply(self, word: OwnersWord, hints: Hints, on_protected: Callable[[], None]) -> bool:
        """Send all steps, and show the alerts. Return false if a request should be tried again."""
        self.has_reported = False
        must_record_merges_again = False
        if word.is_current:
            must_record_merges_again = not self._sender.report_replaced()

        rounds = StepRounds(self._planner, self._sender, word, hints)
        rounds.send_urgent()
        self._around.show(self._state.repositories(), rounds.find_alerts())
        on_protected()
        rounds.send_rest()

        self.has_reported = rounds.has_reported
        return not (must_record_merges_again or rounds.needs_retry)

    def may_prove_more(self) -> bool:
        """Return true if a pass might now find that a colleague's claimed file is merged."""
        state, at_last_plan = self._state, self._state.known
        of_colleagues = ProjectClaims(state.owner.claims()).of_colleagues
        awaiting_merge = [claim for claim in of_colleagues if scanning.awaits_merge(claim)]
        if not awaiting_merge:
            return False
        has_changed_claim = any(claim not in at_last_plan.claims for claim in awaiting_merge)
        has_unsent_proof = any(at_last_plan.proved_of(claim) for claim in awaiting_merge)
        has_steps_left = self._settled_stamp is None
        if has_changed_claim or has_unsent_proof or has_steps_left:
            return True
        return any(clone.has_moved() for clone in state.clones.by_key.values())
