"""Work out which versions this machine's claims stand for now. A "version" is the id of one unmerged change of a file.

A claim may end while this machine is off. The versions that it stood for must then claim nothing again, but those that
were made since must. So each pass stores the answers of these functions in the ledger.

This module does no I/O.
"""

from collections.abc import Iterable, Sequence

from synapse_hub.core.claim import Claim
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.claim_paths import ClaimsByPath, lockable_paths
from synapse_hub.lockable.version_ids import VersionsByPath


def protected(own: Sequence[Claim], existing: VersionsByPath) -> VersionsByPath:
    """Return the ``existing`` versions under the ``own`` claims. Each file of a lockable claim has an entry."""
    found = ClaimsByPath(own).within(existing)
    for path in lockable_paths(own):
        found.setdefault(path, frozenset())
    return found


def reported(own: Sequence[Claim], changes: Iterable[UnmergedChange]) -> VersionsByPath:
    """Return the versions that are done once the files in the reports of the ``own`` claims are merged.

    A colleague may see that merge first, and end the claim for us.
    """
    reported_blobs = {file.version for claim in own if claim.report for file in claim.report.files}
    found: VersionsByPath = {}
    for change in changes:
        if change.file.version in reported_blobs:
            with_all_that_it_builds_on = change.versions | change.includes
            found[change.path] = found.get(change.path, frozenset()) | with_all_that_it_builds_on
    return found
