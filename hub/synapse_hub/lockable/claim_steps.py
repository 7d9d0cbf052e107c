"""Define the steps of a plan. Each is a request to the "owner", which is the hub that grants a project's claims.

A colleague on another machine may take a lockable file over if his change builds on all versions that the holder has
reported. His claim then keeps her part, so that the file returns to her if he gives up.
"""

from typing import NamedTuple

from synapse_git.base.repo_paths import from_wire
from synapse_git.claimed_work.report import FileLine, WorkReport
from synapse_hub.core.claim import Claim
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.clone_places import ClonePlace


class TakeFiles(NamedTuple):
    """Add ``paths``, which were changed in ``place``, to the claim ``task_id``. That also renews the claim.

    ``lines`` names our versions of those files that are to be taken over from a colleague.
    """

    task_id: str
    paths: tuple[ClaimPath, ...]
    place: ClonePlace
    lines: tuple[FileLine, ...] = ()


class FreeFiles(NamedTuple):
    """Take ``paths`` out of ``claim``, because their changes are merged, or else gone."""

    claim: Claim
    paths: tuple[ClaimPath, ...]
    is_merged: bool


class ReportFiles(NamedTuple):
    """Replace the report of ``claim`` with ``report``."""

    claim: Claim
    report: WorkReport

    @property
    def is_urgent(self) -> bool:
        """Whether a reported file has a new version. Until the owner knows that, a colleague could take it over."""
        if self.claim.report is None:
            return False
        reported = {from_wire(line.path): set(line.versions) for line in self.claim.report.lines}
        for line in self.report.lines:
            path = from_wire(line.path)
            # Nobody can take over a file that was never reported.
            if path in reported and not reported[path].issuperset(line.versions):
                return True
        return False


class DropFiles(NamedTuple):
    """Keep ``paths`` from returning to an earlier holder, whose part of ``claim`` has the epoch ``part_epoch``."""

    claim: Claim
    part_epoch: int
    paths: tuple[ClaimPath, ...]


type ClaimStep = TakeFiles | FreeFiles | ReportFiles | DropFiles


class ClaimSteps(NamedTuple):
    """The steps of one plan, by kind. Each step changes its claim, so plan again after each kind.

    Attributes:
        proved: frees the files of any machine whose merge this machine has proved from their claim's report.
        frees: frees the files that this machine holds, and no longer has a change of.
    """

    proved: list[FreeFiles]
    takes: list[TakeFiles]
    frees: list[FreeFiles]
    reports: list[ReportFiles]
    drops: list[DropFiles]
