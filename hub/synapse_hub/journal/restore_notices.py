"""Tell the holders of the claims that a restored backup does not have."""

from __future__ import annotations

from collections.abc import Iterator

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import HUB_AGENT, MAX_MESSAGE_BYTES
from synapse_hub.core import notices
from synapse_hub.core.claim import Claim, peer_of
from synapse_hub.core.events import MessageSent
from synapse_hub.core.state import State

_REASON = "the hub was restored from a backup that lacks all or part of it"


def for_lost_claims(replaced: State, restored: State) -> Iterator[MessageSent]:
    """Make a notice for each explicit claim that this machine's agents lose. A team's members tell their own agents."""
    now = restored.last_at
    for key, claim in sorted(replaced.claims.items()):
        if claim.kind is not ClaimKind.EXPLICIT or not claim.live(now) or peer_of(claim.principal):
            continue
        if _is_kept(claim, restored.claims.get(key)):
            continue
        if text := notices.taken_by_hub(replaced, claim, _REASON):
            body = text.encode()[:MAX_MESSAGE_BYTES].decode(errors="ignore")
            yield MessageSent(at=now, sender=HUB_AGENT, to=claim.owner, body=body)


def _is_kept(claim: Claim, earlier: Claim | None) -> bool:
    if earlier is None or (earlier.owner, earlier.worktree) != (claim.owner, claim.worktree):
        return False
    return set(claim.scope()) <= set(earlier.scope())
