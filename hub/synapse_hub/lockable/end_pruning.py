"""Cut the ledger's ended claims down to what still has an effect. Start at `still_relevant`.

Ana's claim on a.png and b.png was forced away. The `ClaimEnd` "silences" her versions of both files, so that they claim
nothing again, and it raises an alert. Then she saves a.png again, and the new version claims it. The end splits in two:

- The part for b.png goes on as before.
- The part for a.png lies dormant. If she undoes her save, it silences the old version again, and the new claim ends.

Each part is dropped when its changes are gone. This module does no I/O. Times are in Unix seconds.
"""

from collections.abc import Iterable

from msgspec.structs import replace

from synapse_git.base.repo_paths import paths_to_wire
from synapse_hub.core.claim import Claim
from synapse_hub.lockable.changes import ClaimsByPath, covered_paths
from synapse_hub.lockable.ends import LATE_S
from synapse_hub.lockable.ledger import ClaimEnd
from synapse_hub.lockable.present_work import PresentWork
from synapse_hub.lockable.silencing import silenced_by
from synapse_hub.service.team.claim_records import narrowed


def still_relevant(ends: Iterable[ClaimEnd], present: PresentWork, now: float) -> list[ClaimEnd]:
    """Return the parts of ``ends`` that may still silence a version or raise an alert."""
    real_ends = [*_without_still_held(end, present, now) for end in ends]
    trimmed = [_without_gone_versions(end, present) for end in real_ends]
    parts = [*_split(end, present) for end in trimmed]
    return [part for part in parts if _has_effect(part, present) or _awaits_cause(part, now)]


def _without_still_held(end: ClaimEnd, present: PresentWork, now: float) -> list[ClaimEnd]:
    """Drop the paths that the ended claim still has after a while. A release is recorded first, and may then fail."""
    if _is_recent(end, now):
        return [end]
    return _part_outside(end, [claim for claim in present.claims if end.is_of(claim)])


def _without_gone_versions(end: ClaimEnd, present: PresentWork) -> ClaimEnd:
    remaining = {}
    for path, ended in end.protected.items():
        if versions := ended.intersection(present.versions.get(path, ())):
            remaining[path] = versions
    return replace(end, versions=remaining)


def _split(end: ClaimEnd, present: PresentWork) -> list[ClaimEnd]:
    """Return the dormant part of an end and its unclaimed part, as far as it has them.

    A file that the user has claimed again by hand is in neither. She wants it protected, so its end is forgotten.
    """
    later_claims = [claim for claim in present.claims if not end.is_of(claim)]
    lockable_claims = [claim for claim in later_claims if claim.is_lockable]
    return [*_dormant_part(end, lockable_claims), *_part_outside(end, later_claims)]


def _dormant_part(end: ClaimEnd, claims: Iterable[Claim]) -> list[ClaimEnd]:
    """Return the part of ``end`` with the silenced files that ``claims`` cover, or [] if there are none."""
    versions = ClaimsByPath(claims).within(silenced_by(end))
    if not versions:
        return []
    part = replace(end.claim, paths=tuple(paths_to_wire(sorted(versions))))
    return [replace(end, claim=part, versions=versions)]


def _part_outside(end: ClaimEnd, claims: Iterable[Claim]) -> list[ClaimEnd]:
    """Return the part of ``end`` with the paths that ``claims`` do not cover, or [] if there are none."""
    covering = ClaimsByPath(claims)
    part = narrowed(end.claim, {path for path in covered_paths(end.claim) if not covering.covers(path)})
    if not part:
        return []
    return [replace(end, claim=part, versions=covering.outside(end.protected))]


def _has_effect(end: ClaimEnd, present: PresentWork) -> bool:
    ended_claim = ClaimsByPath([end.claim])
    raises_alert = end.was_lost and any(ended_claim.covers(path) for path in present.changed_files)
    return raises_alert or bool(silenced_by(end))


def _awaits_cause(end: ClaimEnd, now: float) -> bool:
    """Return true if the hub's message that the claim was lost may still be on its way."""
    return not end.was_lost and _is_recent(end, now)


def _is_recent(end: ClaimEnd, now: float) -> bool:
    return now - end.at < LATE_S
