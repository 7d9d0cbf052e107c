"""Define `ProjectClaims`, which has all that a plan needs besides this machine's changes.

A "colleague" is anybody on another machine. A claim's "report" names the versions of its holder's files, so that any
machine can prove their merge.
"""

import math
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from synapse_hub.core.claim import Claim, machine_of
from synapse_hub.lockable.claim_ends import ClaimEnd
from synapse_hub.lockable.claim_paths import ClaimPath, listed_paths

type ProvedMerges = Mapping[tuple[str, int], Collection[ClaimPath]]
"""The claimed files whose merge this machine has fetched, by the task id and the epoch that identify their claim."""


def is_colleagues(claim: Claim) -> bool:
    """Return true if the holder of ``claim`` is on another machine."""
    return bool(machine_of(claim.holder))


class ProjectClaims(NamedTuple):
    """What this machine knows of a project's claims.

    Attributes:
        claims: every machine's shared claims, and this machine's claims for a single checkout.
        clock_ahead_s: add this to a time in a claim to get a Unix time.
        ends: the claims of this machine that have ended.
        replaced: for each file, the versions that a merged version has overwritten.
        merged: the held files of which a version has been merged.
        proved: the files whose reported versions this machine has found merged, by the task id and the epoch of their
            claim. It also has the parts in `Claim.earlier`. Read it with `proved_of`.
        undecided: the held files that must not be freed yet, since a clone that may have changed them was never read.
        now: the Unix time.
    """

    claims: Sequence[Claim] = ()
    clock_ahead_s: float = 0.0
    ends: Sequence[ClaimEnd] = ()
    replaced: Mapping[ClaimPath, Collection[str]] = {}
    merged: Collection[ClaimPath] = ()
    proved: ProvedMerges = frozendict()
    undecided: Collection[ClaimPath] = ()
    now: float = math.inf

    def proved_of(self, claim: Claim) -> tuple[ClaimPath, ...]:
        """Return the files of ``claim`` whose reported versions this machine has found merged."""
        proved = self.proved.get((claim.task_id, claim.epoch))
        if not proved:
            return ()
        return tuple(path for path in listed_paths(claim) if path in proved)

    def is_wholly_proved(self, claim: Claim) -> bool:
        """Return true if all files of ``claim`` are found merged, and its report has not changed since."""
        has_seen_report = any(seen.key == claim.key and seen.report == claim.report for seen in self.claims)
        return has_seen_report and set(self.proved_of(claim)) == set(listed_paths(claim))

    @property
    def own(self) -> list[Claim]:
        """The claims of this machine that protect files for longer than an edit."""
        lasting = (claim for claim in self.claims if claim.kind.is_lasting and not claim.revoked)
        return [claim for claim in lasting if not is_colleagues(claim)]

    @property
    def held(self) -> list[Claim]:
        """The lockable claims of this machine."""
        return [claim for claim in self.own if claim.is_lockable]

    @property
    def of_colleagues(self) -> list[Claim]:
        """The claims of other machines, without the revoked ones."""
        return [claim for claim in self.claims if is_colleagues(claim) and not claim.revoked]
