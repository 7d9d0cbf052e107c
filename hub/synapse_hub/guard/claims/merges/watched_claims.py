"""Define what `merge_watch` knows about a claim's "work", which is what is changed under the claim's paths.

A scan examines that work in Git. A report describes its pushed part for the other machines of a team. The team's
"owner" is the hub that grants its claims, and receives the reports. Start at `WatchedClaim`.
"""

import threading
import time
from collections.abc import Collection
from concurrent import futures
from dataclasses import dataclass, field
from functools import cache
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.claimed_work.report import WorkReport
from synapse_git.claimed_work.tracking import Branches, ClaimTracking, Push
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.core.claim import Claim, comparable


class HoldersChange(NamedTuple):
    """A change of claimed files in the checkout at ``git_dir``. ``ref`` and ``commit`` are '' for a mere edit."""

    git_dir: str
    ref: str
    commit: str


class HoldersPushes(NamedTuple):
    """The pushes of one ``git push`` in the clone at ``common_dir``, by the name of the remote branch."""

    common_dir: str
    by_branch: dict[str, Push]


@dataclass
class WatchedClaim:
    """What is known of one claim's work. A scan holds ``lock``."""

    # By the common git dir of each clone. Only this field is stored on disk.
    work_by_clone: dict[str, ClaimTracking] = field(default_factory=dict)
    lock: threading.Lock = field(default_factory=threading.Lock)

    # ---- queues, which hooks fill without the lock, and the next scan empties ----

    new_changes: list[HoldersChange] = field(default_factory=list)
    new_pushes: list[HoldersPushes] = field(default_factory=list)

    # ---- the last scan ----

    # What it depended on, such as the state of the refs. None forces a new scan.
    scan_inputs: object = None
    scanned_at: float = 0.0
    # The claim's paths when the clones were last searched for the holder's earlier pushes.
    searched_paths: object = None

    # ---- its results ----

    # The claim has `--until-merged`, or its repository has the setting `releaseOn merge`.
    ends_at_merge: bool = False
    report: WorkReport | None = None
    # The unmerged branches and a few uncommitted files, for `status`.
    kept_by: dict[str, list[str]] | None = None
    # The whole claim can end.
    is_merged: bool = False
    # Another machine's claim, as it was when its report proved the merge.
    proved: Claim | None = None

    # ---- requests to the hub that has granted the claim ----

    last_request: futures.Future[str] | None = None
    # The last report that was sent, or None if it was refused.
    delivered_report: WorkReport | None = None

    def work_in(self, common_dir: str) -> ClaimTracking:
        """Return the work in a clone. Add an empty record if there is none yet."""
        return self.work_by_clone.setdefault(common_dir, ClaimTracking())

    def invalidate_scan(self) -> None:
        self.scan_inputs = None

    def begin_scan(self, inputs: object) -> None:
        """Record what a new scan depends on, and forget whether the last scan has found the merge."""
        self.scan_inputs, self.scanned_at = inputs, time.time()
        self.is_merged = False

    def wait_for_request(self, timeout_s: float) -> None:
        if self.last_request:
            futures.wait([self.last_request], timeout_s)

    def has_unsent_report(self, claim: Claim) -> bool:
        """Return true if the owner's copy, which is ``claim.report``, lacks something of the last scan's report."""
        if self.report is None or claim.report is None:
            return False
        return self.report != claim.report


@dataclass
class Findings:
    """What a scan has found in all clones. Files are spelled as in claims.

    Attributes:
        checkouts: those in which the work is done, or else one checkout of each clone.
        reports: one for each clone.
        branches: the branches with ``unmerged`` files.
        changed: the claimed files that the work has changed, whether merged or not.
    """

    checkouts: list[Checkout] = field(default_factory=list)
    reports: list[WorkReport] = field(default_factory=list)
    branches: set[str] = field(default_factory=set)
    changed: set[str] = field(default_factory=set)
    unmerged: set[str] = field(default_factory=set)
    uncommitted: set[str] = field(default_factory=set)


class PollCache:
    """What one poll has read, so that each repository is read once for all claims."""

    def __init__(self) -> None:
        # Takes a common git dir. The result changes whenever a ref of that clone changes.
        self.refs_stamp = cache(refs.all_refs_stamp)
        self._branches: dict[str, Branches] = {}

    def branches(self, here: Checkout) -> Branches:
        if here.common_dir not in self._branches:
            self._branches[here.common_dir] = Branches(here)
        return self._branches[here.common_dir]


def covered_files(claim: Claim, here: Checkout, files: Collection[str]) -> set[str]:
    """Return the ``files`` of ``here`` that are under the paths of ``claim``."""
    claimed_paths = set(claim.scope())
    as_in_git = [*files]
    as_in_claim = comparable(claim.worktree, in_tree(as_in_git, here))
    covered = set()
    for file, spelled in zip(as_in_git, as_in_claim, strict=True):
        file_and_parents = repo_paths.upwards(spelled)
        if not claimed_paths.isdisjoint(file_and_parents):
            covered.add(file)
    return covered
