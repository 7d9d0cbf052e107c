"""Find the claimed files whose merge this machine has fetched. Start at `proved`.

Ann's change of logo.psd may be merged while her machine is off, so that she cannot free the file. But her claim has a
report, which lists her versions and names their base, such as main. Any machine whose main has received those versions
has "proved" the merge, and may free the file for her. Nothing here fetches.
"""

import itertools
from collections.abc import Iterable
from contextlib import suppress
from functools import lru_cache

from synapse_git.base.errors import CheckoutError
from synapse_git.base.repo_paths import fold
from synapse_git.claimed_work import arrival
from synapse_git.claimed_work.report import WorkReport
from synapse_git.repo import git
from synapse_hub.core.claim import Claim
from synapse_hub.lockable.claim_paths import ClaimPath, listed_paths
from synapse_hub.lockable.observing import Clone

_MAX_CACHED = 1024


def proved(clones: Iterable[Clone], claims: Iterable[Claim]) -> dict[tuple[str, int], set[ClaimPath]]:
    """Return the files whose merge one of the ``clones`` has fetched, by the task id and the epoch of their claim."""
    lockable = [claim for claim in claims if claim.is_lockable and not claim.revoked]
    # A claim keeps the claims that it has taken files over from. Each of those has a report of its own.
    with_earlier = [*(claim, *claim.earlier) for claim in lockable]
    found: dict[tuple[str, int], set[ClaimPath]] = {}
    for clone, claim in itertools.product(clones, with_earlier):
        # A partial clone may lack the history.
        with suppress(CheckoutError):
            if paths := _proved_in(clone, claim):
                found.setdefault((claim.task_id, claim.epoch), set()).update(paths)
    return found


def _proved_in(clone: Clone, claim: Claim) -> list[ClaimPath]:
    """Return the files of a claim whose reported versions are all merged, and that have no further changes."""
    report = claim.report
    if not report or not report.files or not clone.refs:
        return []
    # A report leaves out the files of submodules.
    if clone.here.prefix:
        return []
    base = clone.refs.bases.named(report.base)
    # A clone that lacks the reported branch answers with another one.
    if base.name != report.base:
        return []
    if base.commit == report.base_commit:
        return []
    merged = report.finished_paths & arrived(report, clone.here.common_dir, base.commit)
    folded = {fold(path) for path in merged}
    return [path for path in listed_paths(claim) if fold(path) in folded]


@lru_cache(_MAX_CACHED)
def arrived(report: WorkReport, common_dir: str, base_commit: str) -> frozenset[str]:
    """Return the files whose reported versions ``base_commit`` has all received. Raises: CheckoutError."""
    by_report = arrival.arrived_paths(git.offline(common_dir), [report], {report.base: base_commit})
    return frozenset(by_report[report])
