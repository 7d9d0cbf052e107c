"""Decide which versions must claim nothing again, because their claim was ended on purpose. Start at `silenced`.

Ana releases a picture that she has changed. Her change still exists, but it must not claim the picture again: its
version is "silenced". Her next save makes a new version, which claims the picture as usual.

This module does no I/O.
"""

from collections.abc import Iterable, Sequence

from synapse_hub.core.claim import Claim
from synapse_hub.core.notices import EndCause
from synapse_hub.lockable.claim_ends import ClaimEnd
from synapse_hub.lockable.claim_paths import ClaimPath, ClaimsByPath
from synapse_hub.lockable.version_ids import VersionId, VersionsByPath


def silenced(ends: Iterable[ClaimEnd], held: Sequence[Claim] = ()) -> dict[ClaimPath, set[VersionId]]:
    """Return the silenced versions of each file. ``held`` has this machine's present lockable claims."""
    found: dict[ClaimPath, set[VersionId]] = {}
    for end in ends:
        # A release is recorded before it is sent. It counts only once its files have left the claim.
        not_released_yet = ClaimsByPath(claim for claim in held if end.is_of(claim))
        for path, versions in not_released_yet.outside(silenced_by(end)).items():
            found.setdefault(path, set()).update(versions)
    return found


def silenced_by(end: ClaimEnd) -> VersionsByPath:
    return end.versions if end.versions and _is_final(end) else {}


def _is_final(end: ClaimEnd) -> bool:
    """Return false if the changed files of an ended claim should be claimed again."""
    match end.cause:
        case EndCause.FORCED | EndCause.MERGED:
            return True
        case EndCause.RELEASED | EndCause.EXPIRED:
            # When a typed claim ends like this, a lockable claim takes over its changed files.
            return end.claim.is_lockable
        case EndCause.FORGOTTEN | EndCause.UNKNOWN:
            # Nobody has decided this end. The hub that grants the claims may have lost its journal.
            return False
