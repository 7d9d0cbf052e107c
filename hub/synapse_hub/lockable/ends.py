"""Work out why claims of this machine have ended, and which versions must therefore claim nothing again.

Ana releases a picture that she has changed, or a colleague forces it away. Her change still exists, so the next pass
would claim it again. The ledger therefore keeps a `ClaimEnd` with the versions that the claim protected, which are then
"silenced". If no cause is known, as when the team's owner has lost its journal, the file is claimed again.

`of_part` and `since` create ends, `explained` finds their causes, and `still_relevant` prunes them.

This module does no I/O. Times are in Unix seconds.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence

from msgspec.structs import replace

from synapse_git.base.repo_paths import ROOT, paths_to_wire
from synapse_hub.core import notices
from synapse_hub.core.claim import Claim
from synapse_hub.core.events import MessageSent
from synapse_hub.core.notices import EndCause
from synapse_hub.lockable.changes import ClaimPath, ClaimsByPath, listed_paths
from synapse_hub.lockable.ledger import ClaimEnd, Ledger
from synapse_hub.service.team.claim_records import narrowed, paths_of

type VersionsByPath = Mapping[ClaimPath, frozenset[str]]

# A request, a message, or another machine's clock may be this late.
_LATE_S = 60.0
# A claim that somebody has typed passes its files on to a lockable claim, unless it ends in one of these ways.
_ENDS_ANY_CLAIM = (EndCause.FORCED, EndCause.MERGED)
_ENDS_LOCKABLE_CLAIM = (*_ENDS_ANY_CLAIM, EndCause.RELEASED, EndCause.EXPIRED)
# `since` can only guess these causes, so a message may correct them.
_GUESSED_CAUSES = (EndCause.UNKNOWN, EndCause.EXPIRED)
# If several messages are about one claim, the first of these causes counts.
_CAUSES_BY_PRIORITY = (EndCause.FORCED, EndCause.EXPIRED, EndCause.MERGED, EndCause.FORGOTTEN)


def of_part(part: Claim, cause: EndCause, protected: VersionsByPath, own: Iterable[Claim], now: float) -> ClaimEnd:
    """Describe the end of a claim, or of a part of it.

    ``protected`` has the versions of all files, and ``own`` this machine's claims.
    """
    versions = _versions_under(part, protected)
    if not part.is_lockable:
        # A typed claim may stand beside a lockable claim of the same file. Its end leaves that claim as it is.
        lockable = ClaimsByPath(claim for claim in own if claim.is_lockable)
        versions = {path: of_path for path, of_path in versions.items() if not _covers(lockable, path)}
    return ClaimEnd(replace(part, report=None, checkpoint=None), now, cause, versions)


def since(ledger: Ledger, present: Sequence[Claim], now: float) -> list[ClaimEnd]:
    """Return the parts of the ledger's claims that the ``present`` claims lack."""
    kept = {claim.key: paths_of(claim) for claim in present}
    ends = []
    for claim in ledger.claims:
        lost_paths = paths_of(claim) - kept.get(claim.key, set())
        if part := narrowed(claim, lost_paths):
            has_run_out = claim.is_lockable and claim.lease_expires_at < now + _LATE_S
            cause = EndCause.EXPIRED if has_run_out else EndCause.UNKNOWN
            end = of_part(part, cause, ledger.protected, present, now)
            reported = {path: ledger.reported[path] for path in end.versions or () if path in ledger.reported}
            ends.append(replace(end, reported=reported))
    return ends


def explained(ends: Sequence[ClaimEnd], messages: Sequence[MessageSent]) -> list[ClaimEnd]:
    """Fill in the causes from the hub's messages to the holders. A message is about its task's latest end."""
    latest = {end.claim.key: end for end in ends}
    return [_with_cause(end, messages) if end is latest[end.claim.key] else end for end in ends]


def _with_cause(end: ClaimEnd, messages: Iterable[MessageSent]) -> ClaimEnd:
    if end.notice or end.cause not in _GUESSED_CAUSES:
        return end
    to_holder = [message for message in messages if message.to == end.claim.holder]
    by_cause = {notices.cause_of_end(message, end.claim): message for message in to_holder}
    for cause in _CAUSES_BY_PRIORITY:
        if cause not in by_cause:
            continue
        if cause is EndCause.MERGED:
            # A colleague has proved the merge from the report. A save that the owner had not heard of yet is new work.
            return replace(end, cause=cause, versions=end.reported)
        return replace(end, cause=cause, notice=by_cause[cause].body)
    return end


def silenced(ends: Iterable[ClaimEnd], held: Sequence[Claim] = ()) -> dict[ClaimPath, set[str]]:
    """Return the versions that claim nothing again, by file.

    A release is noted before it is sent. So an end does not count for a file that its claim still has in ``held``.
    """
    found: dict[ClaimPath, set[str]] = {}
    for end in ends:
        silencing_causes = _ENDS_LOCKABLE_CLAIM if end.claim.is_lockable else _ENDS_ANY_CLAIM
        if end.cause not in silencing_causes or not end.versions:
            continue
        still_held = ClaimsByPath(claim for claim in held if _is_same_grant(claim, end))
        for path, versions in end.versions.items():
            if not _covers(still_held, path):
                found.setdefault(path, set()).update(versions)
    return found


def still_relevant(
    ends: Iterable[ClaimEnd], own: Sequence[Claim], existing: VersionsByPath, changed: Collection[ClaimPath], now: float
) -> list[ClaimEnd]:
    """Cut ``ends`` down to what may still silence a version or raise an alert.

    An end may split in two: the files that a newer lockable claim has, and those that no claim has.

    Args:
        own: this machine's present claims.
        existing: the versions that this machine still has.
        changed: all files with a change, also those without versions.
    """
    kept = []
    for end in ends:
        if claimed_again := _part_claimed_again(end, own, existing):
            kept.append(claimed_again)
        is_recent = now - end.at < _LATE_S
        unclaimed = _unclaimed_part(end, own, existing, is_recent=is_recent)
        if unclaimed and _is_worth_keeping(unclaimed, changed, is_recent=is_recent):
            kept.append(unclaimed)
    return kept


def _part_claimed_again(end: ClaimEnd, own: Sequence[Claim], existing: VersionsByPath) -> ClaimEnd | None:
    """Return the part of ``end`` whose files a newer version has claimed again.

    If the newer version is undone, the ended ones must not keep the new claim alive, and the end's alert comes back.
    """
    newer_claims = ClaimsByPath(claim for claim in own if claim.is_lockable and not _is_same_grant(claim, end))
    surviving = _still_existing(silenced([end]), existing)
    claimed_again = {path: versions for path, versions in surviving.items() if _covers(newer_claims, path)}
    if not claimed_again:
        return None
    part = replace(end.claim, paths=tuple(paths_to_wire(sorted(claimed_again))))
    return replace(end, claim=part, versions=claimed_again)


def _unclaimed_part(
    end: ClaimEnd, own: Sequence[Claim], existing: VersionsByPath, *, is_recent: bool
) -> ClaimEnd | None:
    """Return the part of ``end`` whose files none of the claims ``own`` has."""
    if is_recent:
        # The release may still be on its way, so the ended claim itself does not count.
        present_claims = ClaimsByPath(claim for claim in own if not _is_same_grant(claim, end))
    else:
        present_claims = ClaimsByPath(own)
    # A claim without paths is on the whole tree.
    paths = listed_paths(end.claim) or [ClaimPath(ROOT)]
    part = narrowed(end.claim, {path for path in paths if not _covers(present_claims, path)})
    if not part:
        return None
    # If the end has no record of its versions, it stands for all that its files have now.
    ended = _versions_under(part, existing) if end.versions is None else end.versions
    surviving = _still_existing(ended, existing)
    unclaimed = {path: versions for path, versions in surviving.items() if not _covers(present_claims, path)}
    return replace(end, claim=part, versions=unclaimed)


def _is_worth_keeping(end: ClaimEnd, changed: Collection[ClaimPath], *, is_recent: bool) -> bool:
    ended_claim = ClaimsByPath([end.claim])
    raises_alert = bool(end.notice) and any(_covers(ended_claim, path) for path in changed)
    awaits_message = is_recent and not end.notice
    silences_a_version = bool(silenced([end]))
    return raises_alert or awaits_message or silences_a_version


def _is_same_grant(claim: Claim, end: ClaimEnd) -> bool:
    """Return true if ``claim`` is the one that has ended. Each grant has a new epoch."""
    return claim.epoch == end.claim.epoch


def _covers(claims: ClaimsByPath, path: ClaimPath) -> bool:
    return any(claims.on(path))


def _still_existing(
    ended: Mapping[ClaimPath, Collection[str]], existing: VersionsByPath
) -> dict[ClaimPath, frozenset[str]]:
    """Return the ``ended`` versions that this machine still has, without the files that have none."""
    common = {path: existing[path].intersection(versions) for path, versions in ended.items() if path in existing}
    return {path: versions for path, versions in common.items() if versions}


def _versions_under(claim: Claim, versions: VersionsByPath) -> dict[ClaimPath, frozenset[str]]:
    claims = ClaimsByPath([claim])
    return {path: of_path for path, of_path in versions.items() if _covers(claims, path)}
