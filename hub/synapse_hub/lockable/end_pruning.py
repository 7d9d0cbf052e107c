"""Cut the ledger's ended claims down to what still has an effect. Start at `still_relevant`.

A `ClaimEnd` has two effects. It "silences" the versions that the claim protected, so that they claim nothing again. And
if the claim was lost, it raises an alert about the changed files. Both end when the changes are gone.

This module does no I/O. Times are in Unix seconds.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base.repo_paths import paths_to_wire
from synapse_hub.core.claim import Claim
from synapse_hub.lockable.changes import ClaimPath, ClaimsByPath, covered_paths
from synapse_hub.lockable.ends import LATE_S
from synapse_hub.lockable.ledger import ClaimEnd, VersionsByPath
from synapse_hub.lockable.silencing import silenced_by
from synapse_hub.service.team.claim_records import narrowed


class _Present(NamedTuple):
    """What this machine has ``now``: its ``claims``, its unmerged ``versions``, and all its ``changed_files``."""

    claims: Sequence[Claim]
    versions: VersionsByPath
    changed_files: Collection[ClaimPath]
    now: float

    def is_recent(self, end: ClaimEnd) -> bool:
        """Return true if the release, or the message that gives the end's cause, may still be on its way."""
        return self.now - end.at < LATE_S

    def claims_since(self, end: ClaimEnd) -> list[Claim]:
        return [claim for claim in self.claims if not end.is_of(claim)]


def still_relevant(
    ends: Iterable[ClaimEnd], own: Sequence[Claim], existing: VersionsByPath, changed: Collection[ClaimPath], now: float
) -> list[ClaimEnd]:
    """Return what is left of ``ends``. Each may split in two: the files that are claimed again, and the unclaimed ones.

    Args:
        own: this machine's present claims.
        existing: the versions that this machine still has.
        changed: all files with a change, also those without versions.
    """
    present = _Present(own, existing, changed, now)
    kept = []
    for stored in ends:
        end = replace(stored, versions=_surviving_versions(stored, present))
        if claimed_again := _part_claimed_again(end, present):
            kept.append(claimed_again)
        unclaimed = _unclaimed_part(end, present)
        if unclaimed and _has_effect(unclaimed, present):
            kept.append(unclaimed)
    return kept


def _surviving_versions(end: ClaimEnd, present: _Present) -> VersionsByPath:
    """Return the versions of an end that this machine still has."""
    if end.versions is None:
        # A migrated end has no record of its versions. It stands for all that its unclaimed files have now.
        unclaimed = ClaimsByPath(present.claims).outside(present.versions)
        return ClaimsByPath([end.claim]).within(unclaimed)
    surviving = {}
    for path, ended in end.versions.items():
        if versions := ended.intersection(present.versions.get(path, ())):
            surviving[path] = versions
    return surviving


def _part_claimed_again(end: ClaimEnd, present: _Present) -> ClaimEnd | None:
    """Return the part of ``end`` whose files a newer version has claimed again.

    If that version is undone, the silenced ones must not keep the new claim alive. So this part is kept.
    """
    newer_claims = ClaimsByPath(claim for claim in present.claims_since(end) if claim.is_lockable)
    versions = newer_claims.within(silenced_by(end))
    if not versions:
        return None
    part = replace(end.claim, paths=tuple(paths_to_wire(sorted(versions))))
    return replace(end, claim=part, versions=versions)


def _unclaimed_part(end: ClaimEnd, present: _Present) -> ClaimEnd | None:
    """Return the part of ``end`` whose files this machine has no claim on."""
    # If the ended claim itself is still there after a while, its release has failed, and the end is void.
    claims = ClaimsByPath(present.claims_since(end) if present.is_recent(end) else present.claims)
    part = narrowed(end.claim, {path for path in covered_paths(end.claim) if not claims.covers(path)})
    if not part:
        return None
    return replace(end, claim=part, versions=claims.outside(end.versions or {}))


def _has_effect(end: ClaimEnd, present: _Present) -> bool:
    ended_claim = ClaimsByPath([end.claim])
    was_lost = bool(end.notice)
    raises_alert = was_lost and any(ended_claim.covers(path) for path in present.changed_files)
    may_turn_out_lost = not was_lost and present.is_recent(end)
    return raises_alert or may_turn_out_lost or bool(silenced_by(end))
