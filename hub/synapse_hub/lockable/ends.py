"""Work out why claims of this machine have ended, and which versions must therefore claim nothing again.

Ana releases a picture that she has changed, or a colleague forces it away. Her change still exists, so the next pass
would claim it again. The ledger therefore keeps a `ClaimEnd` with the versions that the claim protected. If no cause is
known, as when the team's owner has lost its journal, the file is claimed again.

This module does no I/O. Times are in Unix seconds.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence

from msgspec.structs import replace

from synapse_hub.core import notices
from synapse_hub.core.claim import Claim
from synapse_hub.core.events import MessageSent
from synapse_hub.core.notices import EndCause
from synapse_hub.lockable.changes import ClaimPath, ClaimsByPath, listed_paths
from synapse_hub.lockable.ledger import ClaimEnd
from synapse_hub.service.team.claim_records import narrowed, paths_of

type VersionsByPath = Mapping[ClaimPath, frozenset[str]]

# A request, a message, or another machine's clock may be this late.
_LATE_S = 60.0
# A claim that somebody has typed passes its files on to a lockable claim, unless it ends in one of these ways.
_ENDS_ANY_CLAIM = (EndCause.FORCED, EndCause.MERGED)
_ENDS_LOCKABLE_CLAIM = (*_ENDS_ANY_CLAIM, EndCause.RELEASED, EndCause.EXPIRED)


def of_part(part: Claim, cause: EndCause, protected: VersionsByPath, now: float) -> ClaimEnd:
    """Describe the end of a claim, or of a part of it. ``protected`` has the versions of all files."""
    return ClaimEnd(replace(part, report=None, checkpoint=None), now, cause, _versions_under(part, protected))


def between(before: Iterable[Claim], after: Iterable[Claim], protected: VersionsByPath, now: float) -> list[ClaimEnd]:
    """Return the parts of the claims ``before`` that the claims ``after`` lack."""
    kept = {claim.key: paths_of(claim) for claim in after}
    ends = []
    for claim in before:
        if part := narrowed(claim, paths_of(claim) - kept.get(claim.key, set())):
            has_run_out = claim.is_lockable and claim.lease_expires_at < now + _LATE_S
            ends.append(of_part(part, EndCause.EXPIRED if has_run_out else EndCause.UNKNOWN, protected, now))
    return ends


def explained(ends: Sequence[ClaimEnd], messages: Sequence[MessageSent]) -> list[ClaimEnd]:
    """Fill in the causes from the hub's messages to the holders. A message is about its task's latest end."""
    latest = {end.claim.key: end for end in ends}
    return [_explained(end, messages) if end is latest[end.claim.key] else end for end in ends]


def _explained(end: ClaimEnd, messages: Iterable[MessageSent]) -> ClaimEnd:
    if end.notice or end.cause not in (EndCause.UNKNOWN, EndCause.EXPIRED):
        return end
    by_cause = {notices.cause_of_end(one, end.claim): one for one in messages if one.to == end.claim.holder}
    for cause in (EndCause.FORCED, EndCause.EXPIRED, EndCause.MERGED, EndCause.FORGOTTEN):
        if cause in by_cause:
            return replace(end, cause=cause, notice="" if cause is EndCause.MERGED else by_cause[cause].body)
    return end


def silenced(ends: Iterable[ClaimEnd], held: Sequence[Claim] = ()) -> dict[ClaimPath, set[str]]:
    """Return the versions that claim nothing again. An end does not count while ``held`` still has the same grant."""
    found: dict[ClaimPath, set[str]] = {}
    for end in ends:
        if end.cause not in (_ENDS_LOCKABLE_CLAIM if end.claim.is_lockable else _ENDS_ANY_CLAIM):
            continue
        same_grant = ClaimsByPath(claim for claim in held if claim.epoch == end.claim.epoch)
        for path, versions in (end.versions or {}).items():
            if not any(same_grant.on(path)):
                found.setdefault(path, set()).update(versions)
    return found


def still_relevant(
    ends: Iterable[ClaimEnd], own: Sequence[Claim], existing: VersionsByPath, changed: Collection[ClaimPath], now: float
) -> list[ClaimEnd]:
    """Cut ``ends`` down to what may still silence a version or raise an alert.

    ``existing`` has the versions that this machine still has. ``changed`` has all files with a change, also those
    without versions.
    """
    kept = []
    for end in ends:
        if overruled := _under_newer_claim(end, own, existing):
            kept.append(overruled)
        is_recent = now - end.at < _LATE_S
        if rest := _not_claimed_again(end, own, existing, is_recent=is_recent):
            under_rest = ClaimsByPath([rest.claim])
            has_alert = bool(end.notice) and any(any(under_rest.on(path)) for path in changed)
            awaits_message = is_recent and not end.notice
            if has_alert or awaits_message or silenced([rest]):
                kept.append(rest)
    return kept


def _under_newer_claim(end: ClaimEnd, own: Sequence[Claim], existing: VersionsByPath) -> ClaimEnd | None:
    """Return the part of ``end`` whose files a newer version has claimed again. It raises no alert.

    If the newer version is undone, the ended ones must not keep the new claim alive.
    """
    newer = ClaimsByPath(claim for claim in own if claim.is_lockable and claim.epoch != end.claim.epoch)
    left = _still_existing(silenced([end]), existing)
    left = {path: versions for path, versions in left.items() if any(newer.on(path))}
    part = narrowed(end.claim, set(left)) if left else None
    return replace(end, claim=part, versions=left, notice="") if part else None


def _not_claimed_again(
    end: ClaimEnd, own: Sequence[Claim], existing: VersionsByPath, *, is_recent: bool
) -> ClaimEnd | None:
    """Return the part of ``end`` whose files none of the claims ``own`` has."""
    # A release is noted before it is sent, so the same grant may still be there.
    again = ClaimsByPath(claim for claim in own if not (is_recent and claim.epoch == end.claim.epoch))
    paths = listed_paths(end.claim) or [ClaimPath("")]
    part = narrowed(end.claim, {path for path in paths if not any(again.on(path))})
    if not part:
        return None
    ended = _versions_under(part, existing) if end.versions is None else end.versions
    left = {path: versions for path, versions in _still_existing(ended, existing).items() if not any(again.on(path))}
    return replace(end, claim=part, versions=left)


def _still_existing(
    ended: Mapping[ClaimPath, Collection[str]], existing: VersionsByPath
) -> dict[ClaimPath, frozenset[str]]:
    common = {path: existing[path].intersection(versions) for path, versions in ended.items() if path in existing}
    return {path: versions for path, versions in common.items() if versions}


def _versions_under(claim: Claim, versions: VersionsByPath) -> dict[ClaimPath, frozenset[str]]:
    claims = ClaimsByPath([claim])
    return {path: of_path for path, of_path in versions.items() if any(claims.on(path))}
