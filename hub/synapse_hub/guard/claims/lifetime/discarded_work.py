"""End the claim that an agent's edit took on a file, once the user has discarded that edit."""

import time
from collections.abc import Sequence

from synapse_git.base.constants import AUTOMATIC
from synapse_git.history.recording.losses.rewinds import REWIND
from synapse_git.history.recording.recorder import RecordedChange
from synapse_git.repo import guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.claims.lifetime.claim_ends import ClaimEnds
from synapse_hub.guard.claims.lifetime.finished import Occasion


def end_claims(claim_ends: ClaimEnds, here: Checkout, changes: Sequence[RecordedChange]) -> None:
    """End the automatic claims on files where ``changes`` discarded the holder's last lines. Raises: CheckoutError."""
    discards = [change for change in changes if _may_discard_an_edit(change)]
    # If claims are kept until the merge, they also protect committed changes. A discard does not end those claims.
    if not discards or guard_settings.read(here).policy.release_on(AUTOMATIC) != Occasion.COMMIT.value:
        return
    claim_ends.end_without_lines(here, [change.path for change in discards], time.time())


def _may_discard_an_edit(change: RecordedChange) -> bool:
    """Return true if the user changed a file that had an agent's lines.

    A stash does not count, because stashed changes are meant to come back.
    """
    entry = change.entry
    # A writer without agents is the user. A rewind counts as the user's change too.
    by_person = not entry.writer.agents or entry.reason == REWIND
    return by_person and not entry.stashed and any(owner.agents for owner in entry.owners)
