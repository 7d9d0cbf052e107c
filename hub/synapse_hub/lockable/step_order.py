"""Choose which of a plan's steps to send next. Start at `StepOrder`.

A step is one request to the hub that grants the claims. Each changes a claim, which may outdate the other steps. So a
pass sends the steps of one kind, and then plans again. The urgent kinds come first, because a hook waits for them.
"""

from collections.abc import Hashable, Sequence
from typing import NamedTuple

from synapse_hub.core.claim import TaskKey
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.claim_steps import ClaimStep, ClaimSteps, DropFiles, FreeFiles, ReportFiles, TakeFiles

# The refusal when the limit on claims is reached. The user gets an alert, and a retry would not help.
_OVER_LIMIT = "QUOTA_EXCEEDED"


class StepOrder:
    """Lasts for one pass, in which a refused step is not sent again."""

    def __init__(self) -> None:
        self._refusals: dict[Hashable, str] = {}

    def next_urgent(self, steps: ClaimSteps) -> Sequence[ClaimStep]:
        """Return the next steps that protect a change, or free a file that is proved to be merged."""
        urgent_reports = [step for step in steps.reports if step.is_urgent]
        return self._untried(steps.proved) or self._untried(steps.takes) or self._untried(urgent_reports)

    def next_any(self, steps: ClaimSteps) -> Sequence[ClaimStep]:
        """Return the next steps to send, urgent or not."""
        if urgent := self.next_urgent(steps):
            return urgent
        # A freed file returns to its earlier holder, unless her part was dropped first.
        return self._untried(steps.drops) or self._untried(steps.frees) or self._untried(steps.reports)

    def note_refusal(self, step: ClaimStep, reason: str) -> None:
        self._refusals[_identity(step)] = reason

    def over_limit(self, steps: ClaimSteps) -> set[ClaimPath]:
        """Return the files that could not be taken because of the limit on claims."""
        refused = [step for step in steps.takes if self._refusals.get(_identity(step)) == _OVER_LIMIT]
        return {*step.paths for step in refused}

    @property
    def needs_retry(self) -> bool:
        """Whether a step was refused that a later pass should send again."""
        return any(reason != _OVER_LIMIT for reason in self._refusals.values())

    def _untried(self, steps: Sequence[ClaimStep]) -> Sequence[ClaimStep]:
        if not self._refusals:
            return steps
        return [step for step in steps if _identity(step) not in self._refusals]


class _StepOnGrant(NamedTuple):
    """A step on an existing claim. Of that claim, only the task and the epoch count: the rest may change."""

    task: TaskKey
    epoch: int
    request: Hashable


def _identity(step: ClaimStep) -> Hashable:
    """Return a value that is equal for the same step in two plans."""
    match step:
        case TakeFiles():
            return step
        case FreeFiles():
            return _StepOnGrant(step.claim.key, step.claim.epoch, request=(step.paths, step.is_merged))
        case DropFiles():
            return _StepOnGrant(step.claim.key, step.claim.epoch, request=(step.part_epoch, step.paths))
        case ReportFiles():
            return _StepOnGrant(step.claim.key, step.claim.epoch, request=step.report)
