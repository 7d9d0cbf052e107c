"""Keep `Ledger.inherited`: the files that this machine held before any pass had seen their changes.

Say Ana upgrades while she holds logo.psd. The new ledger does not know that she has made its change, which may be old
or untracked. A pass would find no change of hers, and free the file. So any change keeps an inherited file claimed.

The caller holds the ledger's lock. This module does no I/O.
"""

from collections.abc import Iterable

from synapse_hub.core.claim import Claim
from synapse_hub.lockable.claim_paths import ClaimPath, lockable_paths
from synapse_hub.lockable.ledger import Ledger
from synapse_hub.lockable.present_work import PresentWork


def add_unseen(ledger: Ledger, own: Iterable[Claim]) -> None:
    """Add the files of this machine's ``own`` lockable claims that no pass has seen."""
    # Each pass lists all held files in `protected`.
    seen = ledger.protected.keys()
    ledger.inherited |= lockable_paths(own) - seen


def undecided(ledger: Ledger, *, can_read_all_clones: bool) -> set[ClaimPath]:
    """Return the inherited files that must not be freed yet, since their change may be in an unreadable clone."""
    if can_read_all_clones:
        return set()
    with_known_change = {change.path for clone in ledger.clones.values() for change in clone.changes}
    return ledger.inherited - with_known_change


def prune(ledger: Ledger, present: PresentWork) -> None:
    """Drop the files that are known to have no change."""
    may_be_changed_unseen = lockable_paths(present.claims).intersection(present.undecided)
    ledger.inherited &= present.versions.keys() | may_be_changed_unseen
