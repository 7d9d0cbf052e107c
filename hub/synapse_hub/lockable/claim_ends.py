"""Define the ledger's record of a claim of this machine that has ended.

Ana holds logo.psd, and a colleague forces her claim away. The record keeps her present version from claiming the file
again, and has the message for her alert. A "version" is the id of one unmerged change of a file.
"""

import msgspec

from synapse_git.agents import agent_names
from synapse_git.base.claim_kinds import ClaimKind
from synapse_hub.core.claim import Claim
from synapse_hub.core.notices import EndCause
from synapse_hub.lockable.version_ids import VersionsByPath


class ClaimEnd(msgspec.Struct, frozen=True):
    """A claim has ended ``at`` a Unix time, either whole or for some of its paths.

    Attributes:
        claim: the claim, with only the paths that have ended.
        versions: the versions that have ended with it. After a migration, this is None until the first pass.
        notice: the hub's message that the holder has lost the claim, or '' if there is none.
        reported: the versions that the team knew of. They replace ``versions`` if it turns out that a colleague has
            ended the claim, because he has seen their merge.
    """

    claim: Claim
    at: float
    cause: EndCause
    versions: VersionsByPath | None
    notice: str = ""
    reported: VersionsByPath = {}

    def is_of(self, claim: Claim) -> bool:
        """Return true if ``claim`` is the one that has ended, and no later one. Each grant has a new epoch."""
        return claim.epoch == self.claim.epoch

    @property
    def was_lost(self) -> bool:
        """Whether the hub has told the holder that the claim has ended against her will."""
        return bool(self.notice)

    @property
    def is_alarming(self) -> bool:
        """Whether the user has lost a claim of her own. Agents and `synapse-git run` hear of a loss in other ways."""
        belongs_to_run = bool(self.claim.process)
        return self.was_lost and self.claim.holder == agent_names.person() and not belongs_to_run

    @property
    def is_loss_of_explicit_claim(self) -> bool:
        """Whether the user has lost a claim that she has made with `synapse-git claim`."""
        return self.is_alarming and self.claim.kind is not ClaimKind.LOCKABLE
