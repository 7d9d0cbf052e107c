"""Find the user's changed files whose claim she has lost, and has not got back. Start at `find`.

A claim is "lost" if it has ended against her will: a colleague has forced it away, or it has run out.
This module does no I/O.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_hub.lockable import silencing
from synapse_hub.lockable.claim_ends import ClaimEnd
from synapse_hub.lockable.claim_paths import ClaimPath, ClaimsByPath
from synapse_hub.lockable.files_at_risk import FileAtRisk
from synapse_hub.lockable.known_claims import ProjectClaims, is_colleagues


class LostFile(NamedTuple):
    """A changed ``file``, and the hub's ``notice`` that its claim was lost."""

    file: FileAtRisk
    notice: str


class _Loss(NamedTuple):
    """A lost claim. She has claimed its ``settled`` files again since, and has then released or merged them."""

    end: ClaimEnd
    settled: frozenset[ClaimPath]


def find(changed: Sequence[FileAtRisk], known: ProjectClaims) -> Iterator[LostFile]:
    """Yield the ``changed`` files under each lost claim, the latest loss first."""
    # If a colleague has taken a file over from her, his claim keeps her part. That still protects her change.
    taken_over = [part for claim in known.claims for part in claim.earlier if not is_colleagues(part)]
    present_claims = ClaimsByPath([*known.own, *taken_over])
    for loss in _losses(known.ends):
        lost_claim = ClaimsByPath([loss.end.claim])
        for file in changed:
            is_lost = _applies(lost_claim, file) and file.path not in loss.settled
            if is_lost and not _applies(present_claims, file):
                yield LostFile(file, loss.end.notice)


def _losses(oldest_first: Sequence[ClaimEnd]) -> Iterator[_Loss]:
    settled_later = frozenset[ClaimPath]()
    for end in reversed(oldest_first):
        if end.is_alarming:
            yield _Loss(end, settled_later)
        elif end.claim.is_lockable:
            ended_for_good = silencing.silenced_by(end).keys()
            settled_later = settled_later.union(ended_for_good)


def _applies(claims: ClaimsByPath, file: FileAtRisk) -> bool:
    """Return true if a claim on ``file`` applies in its checkout. A claim without a worktree applies in all."""
    return any(claim.worktree in ("", file.worktree) for claim in claims.on(file.path))
