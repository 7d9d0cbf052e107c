"""Notify the agents whose claims are lost when the hub's journal is restored from a backup.

Say Ana claims a file after the backup was made. The restored hub does not have her claim, but she still relies on it.
So she gets a message from the hub.
"""

from collections.abc import Iterator

from synapse_git.base.constants import HUB_AGENT, MAX_MESSAGE_BYTES
from synapse_hub.core import notices
from synapse_hub.core.claim import Claim, peer_of
from synapse_hub.core.events import MessageSent
from synapse_hub.core.state import State

_REASON = "the hub was restored from a backup that lacks all or part of it"


def for_lost_claims(replaced: State, restored: State) -> Iterator[MessageSent]:
    """Yield a message for each explicit claim that an agent of this machine loses, in whole or in part.

    An explicit claim is one that was asked for, as opposed to one that an edit took automatically. Claims of other
    machines in a team are skipped, because their own hubs notify their agents. The claim of a running command is
    skipped too, because the command reports the loss itself.

    Args:
        replaced: the state before the restore.
        restored: the state in the backup.
    """
    now = restored.last_at
    for key, claim in sorted(replaced.claims.items()):
        if not claim.kind.is_lasting or not claim.live(now) or peer_of(claim.principal):
            continue
        if _is_kept(claim, restored.claims.get(key)):
            continue
        if text := notices.taken_by_hub(replaced, claim, _REASON):
            body = text.encode()[:MAX_MESSAGE_BYTES].decode(errors="ignore")
            yield MessageSent(at=now, sender=HUB_AGENT, to=claim.holder, body=body)


def _is_kept(claim: Claim, in_backup: Claim | None) -> bool:
    """Return true if the backup's claim has the same holder and worktree as ``claim``, and all of its paths."""
    if in_backup is None or (in_backup.holder, in_backup.worktree) != (claim.holder, claim.worktree):
        return False
    return set(claim.scope()) <= set(in_backup.scope())
