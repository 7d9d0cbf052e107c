"""Define `PresentWork`, against which the ledger's records of the past are pruned."""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from synapse_hub.core.claim import Claim
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.version_ids import VersionsByPath


class PresentWork(NamedTuple):
    """What this machine has now.

    Attributes:
        claims: its claims.
        versions: the versions of its unmerged changes.
        users_files: the user's uncommitted files, lockable or not.
        undecided: the files that may have a change in a clone that cannot be read.
    """

    claims: Sequence[Claim]
    versions: VersionsByPath
    users_files: Collection[ClaimPath] = ()
    undecided: Collection[ClaimPath] = ()

    @property
    def changed_files(self) -> set[ClaimPath]:
        return {*self.versions, *self.users_files}
