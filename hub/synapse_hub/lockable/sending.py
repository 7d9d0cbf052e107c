"""Send the steps of a plan to the owner, and do what must come before and after each. Start at `StepSender.send`.

The "owner" is the hub that grants the project's claims, and a "colleague" is anybody on another machine. A "version" is
the id of one unmerged change of a file.
"""

from collections.abc import Collection, Mapping

from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_hub.core.claim import Claim, TaskKey, machine_of
from synapse_hub.core.notices import EndCause
from synapse_hub.lockable import alert_texts, merge_records
from synapse_hub.lockable.changes import versions_of
from synapse_hub.lockable.claim_paths import ClaimPath, ClaimsByPath
from synapse_hub.lockable.claim_steps import ClaimStep, DropFiles, FreeFiles, ReportFiles, TakeFiles
from synapse_hub.lockable.clone_places import Where
from synapse_hub.lockable.project_state import ProjectState
from synapse_hub.lockable.surroundings import Surroundings
from synapse_hub.service.team.claim_records import narrowed


class StepSender:
    """Sends one project's steps. Only the project's worker uses it."""

    def __init__(self, state: ProjectState, around: Surroundings) -> None:
        self._state = state
        self._owner = state.owner
        self._around = around
        self._last_reports: dict[TaskKey, ReportFiles] = {}

    def send(self, step: ClaimStep) -> str:
        """Return '' on success, and otherwise the reason of the refusal."""
        match step:
            case TakeFiles():
                return self._take(step)
            case DropFiles():
                return self._owner.drop(step)
            case FreeFiles():
                return self._free(step)
            case ReportFiles():
                return self._report(step)

    # ---- taking ----

    def _take(self, step: TakeFiles) -> str:
        state = self._state
        self._around.register(self._around.open_checkout(step.place.root))
        # The claim may end before the next plan, and its end must know the versions that it has protected.
        with state.lock:
            state.ledger.protected |= versions_of(*state.live.get(path, []) for path in step.paths)
        present_holders = (claim.holder for claim in state.known.held if claim.task_id == step.task_id)
        holder = next(present_holders, agent_names.person())
        refusal = self._owner.take(step, holder)
        if _is_takeover(step) and not refusal:
            self._warn_of_absent_holders(step)
        return refusal

    def _warn_of_absent_holders(self, step: TakeFiles) -> None:
        """Warn the user if she has taken a file over from a colleague whose latest changes the owner may lack."""
        colleagues = ClaimsByPath(claim for claim in self._state.known.claims if machine_of(claim.holder))
        # An agent that announces an edit has been warned by its hook.
        saved = [path for path in step.paths if not self._is_announced(path)]
        holders = {claim.holder for path in saved for claim in colleagues.on(path)}
        for holder in self._owner.away(holders):
            paths = [path for path in saved if any(claim.holder == holder for claim in colleagues.on(path))]
            self._around.tell(step.place.repository, alert_texts.describe_absent(holder, paths))

    def _is_announced(self, path: ClaimPath) -> bool:
        return any(change.place.where is Where.ANNOUNCED for change in self._state.live[path])

    # ---- freeing ----

    def _free(self, step: FreeFiles) -> str:
        if not step.is_merged:
            return self._owner.free(step)
        # The owner must know the merged versions before their files are free, so that the next writer is warned.
        base = step.claim.report.base if step.claim.report else ""
        self._record_merged(base, {path: self._replaced_versions(step.claim, path) for path in step.paths})
        refusal = self._owner.free(step)
        freed_part = narrowed(step.claim, set(step.paths))
        is_own = not machine_of(step.claim.holder)
        if freed_part and is_own and not refusal:
            self._state.note_end(freed_part, EndCause.MERGED)
        return refusal

    def _replaced_versions(self, claim: Claim, path: ClaimPath) -> Collection[str]:
        """Return the versions that the merge of a claimed file has overwritten."""
        is_own = not machine_of(claim.holder)
        if is_own:
            return self._state.known.replaced.get(path, ())
        reported = claim.line_of(path)
        return reported.builds_on if reported else ()

    # ---- reporting ----

    def _report(self, step: ReportFiles) -> str:
        refusal = self._owner.report(step)
        if not refusal:
            self._last_reports[step.claim.key] = step
        return refusal

    def was_delivered(self, step: ReportFiles) -> bool:
        """Return true if the owner has accepted this report already.

        An older owner drops the fields that it does not know. Its copy then differs, and each plan has the step again.
        """
        last = self._last_reports.get(step.claim.key)
        return last is not None and last.claim.epoch == step.claim.epoch and last.report == step.report

    def report_replaced(self) -> bool:
        """Tell the owner which versions this machine's merged ones have overwritten. Return false without an answer."""
        ledger = self._state.ledger
        unreported = {path: replaced for path, replaced in ledger.replaced.items() if replaced.unreported_base}
        for base in {replaced.unreported_base for replaced in unreported.values()}:
            of_base = {
                path: replaced.versions for path, replaced in unreported.items() if replaced.unreported_base == base
            }
            if not self._record_merged(base, of_base):
                return False
        with self._state.lock:
            ledger.replaced |= {path: replace(replaced, unreported_base="") for path, replaced in unreported.items()}
        return True

    def _record_merged(self, base: str, replaced: Mapping[ClaimPath, Collection[str]]) -> bool:
        return merge_records.record_from_clones(self._owner, self._state.clones.by_key.values(), base, replaced)


def concerns_colleague(step: ClaimStep) -> bool:
    """Return true if a step changes another machine's claim."""
    match step:
        case TakeFiles():
            return _is_takeover(step)
        case FreeFiles():
            may_return_to_earlier_holder = bool(step.claim.earlier)
            return bool(machine_of(step.claim.holder)) or may_return_to_earlier_holder
        case DropFiles():
            return True
        case ReportFiles():
            return False


def _is_takeover(step: TakeFiles) -> bool:
    return bool(step.lines)
