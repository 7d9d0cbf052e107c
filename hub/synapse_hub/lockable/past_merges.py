"""Keep the ledger's two records of merges. A "version" is the id of one unmerged change of a file.

Ana commits the picture B on a branch, and then C. Only C is merged, by a squash.

- `Ledger.merged` then has the file, so that her claim ends as merged, and not as given up.
- `Ledger.replaced` has the version B, which needs no claim any more, although main has never had it.

The functions change the ledger in place, so the caller holds its lock. They do no I/O.
"""

import time
from collections.abc import Collection, Iterable, Mapping

from msgspec.structs import replace

from synapse_git.repo.checkout import Checkout
from synapse_hub.lockable.changes import UnmergedChange, versions_of
from synapse_hub.lockable.claim_paths import ClaimPath, claim_path, lockable_paths
from synapse_hub.lockable.ledger import KEPT_S, Ledger, Replaced
from synapse_hub.lockable.making import ReceivedFile
from synapse_hub.lockable.present_work import PresentWork
from synapse_hub.lockable.version_ids import VersionId, VersionsByPath


def add(ledger: Ledger, here: Checkout, files: Iterable[ReceivedFile]) -> None:
    """Record the merges that the clone of ``here`` has found. `StepSender.report_replaced` tells the team later."""
    for file in files:
        path = claim_path(here, file.path)
        ledger.merged.add(path)
        if record := _with_versions(ledger.replaced.get(path, Replaced()), file.overwritten):
            ledger.replaced[path] = replace(record, unreported_base=file.base)


def add_from_owner(ledger: Ledger, overwritten: Mapping[ClaimPath, Collection[VersionId]]) -> None:
    """Record the replaced versions that the team's owner knows of."""
    for path, versions in overwritten.items():
        if record := _with_versions(ledger.replaced.get(path, Replaced()), versions):
            ledger.replaced[path] = record


def _with_versions(record: Replaced, versions: Collection[VersionId]) -> Replaced | None:
    """Return ``record`` with further ``versions``, or None if it has them all."""
    if record.versions.issuperset(versions):
        return None
    return replace(record, versions=record.versions.union(versions), at=time.time())


def prune(ledger: Ledger, present: PresentWork, now: float) -> None:
    """Forget the merges of the files that are no longer held, and old replaced versions of unchanged files."""
    ledger.merged &= lockable_paths(present.claims)
    for path, record in list(ledger.replaced.items()):
        is_recent = record.at > now - KEPT_S
        if not is_recent and path not in present.versions:
            del ledger.replaced[path]


def still_replaced(ledger: Ledger, up_to_date: Iterable[UnmergedChange]) -> VersionsByPath:
    """Return the replaced versions, except those that an ``up_to_date`` change brings back on top of the merged one."""
    brought_back = versions_of(up_to_date)
    return {path: record.versions.difference(brought_back.get(path, ())) for path, record in ledger.replaced.items()}
