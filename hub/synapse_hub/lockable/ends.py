"""Record that claims of this machine have ended, and work out why. Start at `since`.

Ana releases a picture that she has changed, or a colleague forces it away. Her change still exists, so the next pass
would claim it again. The ledger therefore keeps a `ClaimEnd`, with its cause and the versions that the claim protected.
`silencing` decides what follows from that.

This module does no I/O. Times are in Unix seconds.
"""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from synapse_hub.core import notices
from synapse_hub.core.claim import Claim
from synapse_hub.core.events import MessageSent
from synapse_hub.core.notices import EndCause
from synapse_hub.lockable.claim_ends import ClaimEnd
from synapse_hub.lockable.claim_paths import ClaimsByPath
from synapse_hub.lockable.ledger import Ledger
from synapse_hub.lockable.version_ids import VersionsByPath
from synapse_hub.service.team.claim_records import narrowed, paths_of

LATE_S = 60.0
"""A request, a message, or another machine's clock may be this late."""

# If several messages are about one claim, the first of these causes counts.
_CAUSES_BY_PRIORITY = (EndCause.FORCED, EndCause.EXPIRED, EndCause.MERGED, EndCause.FORGOTTEN)


def of_part(part: Claim, cause: EndCause, protected: VersionsByPath, own: Iterable[Claim], now: float) -> ClaimEnd:
    """Describe the end of a claim, or of a part of it.

    ``protected`` has the versions of all files, and ``own`` this machine's claims.
    """
    versions = ClaimsByPath([part]).within(protected)
    if not part.is_lockable:
        # A typed claim may stand beside a lockable claim of the same file. Its end leaves that claim as it is.
        versions = ClaimsByPath(claim for claim in own if claim.is_lockable).outside(versions)
    return ClaimEnd(replace(part, report=None, checkpoint=None), now, cause, versions)


def since(ledger: Ledger, present: Sequence[Claim], now: float) -> list[ClaimEnd]:
    """Return an end for each part of the ledger's claims that the ``present`` claims lack. Its cause is a guess."""
    present_paths = {claim.key: paths_of(claim) for claim in present}
    ends = []
    for claim in ledger.claims:
        lost_paths = paths_of(claim) - present_paths.get(claim.key, set())
        if part := narrowed(claim, lost_paths):
            end = of_part(part, _guess_cause(claim, now), ledger.protected, present, now)
            reported = {path: ledger.reported[path] for path in end.versions or {} if path in ledger.reported}
            ends.append(replace(end, reported=reported))
    return ends


def _guess_cause(claim: Claim, now: float) -> EndCause:
    has_run_out = claim.is_lockable and claim.lease_expires_at < now + LATE_S
    return EndCause.EXPIRED if has_run_out else EndCause.UNKNOWN


def explained(ends: Sequence[ClaimEnd], messages: Sequence[MessageSent]) -> list[ClaimEnd]:
    """Replace the guessed causes with those in the hub's messages. A message is about its task's latest end."""
    latest_by_task = {end.claim.key: end for end in ends}
    found = []
    for end in ends:
        is_latest = end is latest_by_task[end.claim.key]
        found.append(_with_cause(end, messages) if is_latest and _is_guess(end) else end)
    return found


def _is_guess(end: ClaimEnd) -> bool:
    return end.cause in (EndCause.UNKNOWN, EndCause.EXPIRED) and not end.was_lost


def _with_cause(end: ClaimEnd, messages: Iterable[MessageSent]) -> ClaimEnd:
    to_holder = [message for message in messages if message.to == end.claim.holder]
    by_cause = {notices.cause_of_end(message, end.claim): message for message in to_holder}
    cause = next((cause for cause in _CAUSES_BY_PRIORITY if cause in by_cause), None)
    if cause is None:
        return end
    if cause is EndCause.MERGED:
        # A colleague has proved the merge from the claim's report, so a later save has not ended with it.
        return replace(end, cause=cause, versions=end.reported)
    return replace(end, cause=cause, notice=by_cause[cause].body)
