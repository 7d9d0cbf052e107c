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
    claims = ClaimsByPath([part])
    versions = {path: its_versions for path, its_versions in protected.items() if any(claims.on(path))}
    return ClaimEnd(replace(part, report=None, checkpoint=None), now, cause, versions)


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


def silenced(ends: Iterable[ClaimEnd]) -> dict[ClaimPath, set[str]]:
    """Return the versions that claim nothing again."""
    found: dict[ClaimPath, set[str]] = {}
    for end in ends:
        if end.cause in (_ENDS_LOCKABLE_CLAIM if end.claim.is_lockable else _ENDS_ANY_CLAIM):
            for path, versions in (end.versions or {}).items():
                found.setdefault(path, set()).update(versions)
    return found


def still_relevant(
    ends: Iterable[ClaimEnd], own: Sequence[Claim], existing: VersionsByPath, changed: Collection[ClaimPath], now: float
) -> list[ClaimEnd]:
    """Cut ``ends`` down to the files that are not claimed again, and the versions that still exist.

    ``changed`` has all files with a change, also those without versions.
    """
    kept = []
    for end in ends:
        is_recent = now - end.at < _LATE_S
        # A release is noted before it is sent, so the same grant may still be there.
        again = ClaimsByPath(claim for claim in own if not (is_recent and claim.epoch == end.claim.epoch))
        paths = listed_paths(end.claim) or [ClaimPath("")]
        part = narrowed(end.claim, {path for path in paths if not any(again.on(path))})
        if not part:
            continue
        ended = of_part(part, end.cause, existing, now).versions if end.versions is None else end.versions
        left = {path: versions & existing.get(path, frozenset()) for path, versions in (ended or {}).items()}
        left = {path: versions for path, versions in left.items() if versions and not any(again.on(path))}
        under_part = ClaimsByPath([part])
        has_alert = bool(end.notice) and any(any(under_part.on(path)) for path in changed)
        awaits_message = is_recent and not end.notice
        if has_alert or awaits_message or silenced([replace(end, versions=left)]):
            kept.append(replace(end, claim=part, versions=left))
    return kept
