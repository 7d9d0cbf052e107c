"""Cut the ledger's ended claims down to what still has an effect. Start at `still_relevant`.

Ana's claim on a.png and b.png was forced away. The `ClaimEnd` "silences" her versions of both files, so that they claim
nothing again, and it raises an alert. Then she saves a.png again, and the new version claims it. The end splits in two:

- The part for b.png stays active.
- The part for a.png is dormant. If she undoes her save, it silences the old version again, and the new claim ends.

Each part is dropped when its changes are gone. This module does no I/O. Times are in Unix seconds.
"""

from collections.abc import Iterable, Mapping
from enum import Enum, auto

from msgspec.structs import replace

from synapse_git.base.repo_paths import paths_to_wire
from synapse_hub.core.claim import Claim
from synapse_hub.lockable.claim_ends import ClaimEnd
from synapse_hub.lockable.claim_paths import ClaimPath, ClaimsByPath, covered_paths
from synapse_hub.lockable.ends import LATE_S
from synapse_hub.lockable.present_work import PresentWork
from synapse_hub.lockable.silencing import silenced_by
from synapse_hub.lockable.version_ids import VersionsByPath
from synapse_hub.service.team.claim_records import narrowed


class _Status(Enum):
    """What has become of an end for one path."""

    # This machine has no claim on the path.
    ACTIVE = auto()
    # A new version has claimed it.
    DORMANT = auto()
    # The user has claimed it again by hand, or her release of it has failed.
    VOID = auto()


def still_relevant(ends: Iterable[ClaimEnd], present: PresentWork, now: float) -> list[ClaimEnd]:
    """Return the parts of ``ends`` that may still silence a version or raise an alert."""
    claims = ClaimsByPath(present.claims)
    kept = []
    for end in ends:
        # A request or a message about a recent end may still be on its way.
        is_recent = now - end.at < LATE_S
        versions = _still_existing(end.versions or {}, present.versions)
        paths = {*covered_paths(end.claim), *versions}
        status = {path: _status(end, claims.on(path), is_recent=is_recent) for path in paths}

        dormant = _dormant_part(end, versions, status)
        if dormant and silenced_by(dormant):
            kept.append(dormant)
        active = _active_part(end, versions, status)
        if active and _has_effect(active, present, is_recent=is_recent):
            kept.append(active)
    return kept


def _still_existing(ended: VersionsByPath, existing: VersionsByPath) -> VersionsByPath:
    common = {path: versions & existing.get(path, frozenset()) for path, versions in ended.items()}
    return {path: versions for path, versions in common.items() if versions}


def _status(end: ClaimEnd, claims_on_path: Iterable[Claim], *, is_recent: bool) -> _Status:
    """Classify one path by this machine's present claims on it."""
    claims = list(claims_on_path)
    # A release is recorded before it is sent, so its claim may still be there for a moment.
    has_release_failed = any(end.is_of(claim) for claim in claims) and not is_recent
    later_claims = [claim for claim in claims if not end.is_of(claim)]
    if has_release_failed:
        return _Status.VOID
    if any(claim.is_lockable for claim in later_claims):
        return _Status.DORMANT
    return _Status.VOID if later_claims else _Status.ACTIVE


def _dormant_part(end: ClaimEnd, versions: VersionsByPath, status: Mapping[ClaimPath, _Status]) -> ClaimEnd | None:
    """Return an end that lists just the dormant files, even if the ended claim was on their folder."""
    dormant = {path: of_path for path, of_path in versions.items() if status[path] is _Status.DORMANT}
    if not dormant:
        return None
    claim = replace(end.claim, paths=tuple(paths_to_wire(sorted(dormant))))
    return replace(end, claim=claim, versions=dormant)


def _active_part(end: ClaimEnd, versions: VersionsByPath, status: Mapping[ClaimPath, _Status]) -> ClaimEnd | None:
    claim = narrowed(end.claim, {path for path in covered_paths(end.claim) if status[path] is _Status.ACTIVE})
    if not claim:
        return None
    active = {path: of_path for path, of_path in versions.items() if status[path] is _Status.ACTIVE}
    return replace(end, claim=claim, versions=active)


def _has_effect(end: ClaimEnd, present: PresentWork, *, is_recent: bool) -> bool:
    if silenced_by(end):
        return True
    if end.was_lost:
        # Its alert lasts while one of its files is changed.
        ended_claim = ClaimsByPath([end.claim])
        return any(ended_claim.covers(path) for path in present.changed_files)
    # A message may yet say that the claim was lost.
    return is_recent
