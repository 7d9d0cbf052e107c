"""End the automatic claims on files in which the person has thrown the holder's edit away."""

from __future__ import annotations

import time
from collections.abc import Sequence

from synapse_git.base.constants import AUTOMATIC
from synapse_git.history.lines.writers import names
from synapse_git.history.recording.losses.rewinds import REWIND
from synapse_git.history.recording.recorder import Change, Recorder
from synapse_git.repo import guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.guard.claims.claim_ends import ClaimEnds
from synapse_hub.guard.claims.finished import Ending, Occasion


def end_claims(claim_ends: ClaimEnds, here: Checkout, recorder: Recorder, changes: Sequence[Change]) -> None:
    """Raises: CheckoutError."""
    discards = [change for change in changes if _may_discard_an_edit(change)]
    # A claim that lasts until the merge also stands for what is committed.
    if not discards or guard_settings.read(here).policy.release_on(AUTOMATIC) != Occasion.COMMIT.value:
        return
    since, paths = time.time(), [change.path for change in discards]
    states = {path: recorder.store.file(recorder.id, path) for path in paths}
    writers = {here.spell(path): names(state.ownership.owners) for path, state in states.items() if state}
    claim_ends.end(here, Ending(Occasion.UNDO, "", since, in_tree(paths, here), [*writers], writers))


def _may_discard_an_edit(change: Change) -> bool:
    """Work in the stash is meant to come back."""
    entry = change.entry
    by_person = not entry.writer.agents or entry.reason == REWIND
    return by_person and not entry.stashed and any(owner.agents for owner in entry.owners)
