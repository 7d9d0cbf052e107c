"""Add what a pass has learned to a project's ledger, and drop what is no longer needed.

The ledger is what this machine stores about a project; `Ledger` describes its fields. A "version" is the id of one
unmerged change of a file. These functions change the ledger in place, so the caller holds its lock. They do no I/O.
"""

from collections.abc import Collection, Iterable, Sequence

from synapse_hub.core.claim import Claim
from synapse_hub.lockable.changes import ClaimPath, ClaimsByPath, UnmergedChange, listed_paths
from synapse_hub.lockable.ledger import KEPT_S, Ledger

type VersionsOfFiles = dict[ClaimPath, frozenset[str]]


def versions_of(changes: Iterable[UnmergedChange]) -> VersionsOfFiles:
    versions: VersionsOfFiles = {}
    for change in changes:
        versions[change.path] = versions.get(change.path, frozenset()) | change.versions
    return versions


def inherit_unseen(ledger: Ledger, held: Iterable[Claim]) -> None:
    """Mark the files of this machine's lockable claims that no pass has seen, so that any change keeps them claimed.

    Such a claim comes from an earlier release, or has moved here from another project.
    """
    for claim in held:
        ledger.inherited.update(path for path in listed_paths(claim) if path not in ledger.protected)


def forget_inherited(ledger: Ledger, existing: VersionsOfFiles, keep: Collection[ClaimPath]) -> None:
    """Unmark the inherited files that have no ``existing`` version, except for those to ``keep``."""
    ledger.inherited.intersection_update({*existing, *keep})


def forget_replaced(ledger: Ledger, existing: VersionsOfFiles, now: float) -> None:
    """Drop the old records of replaced versions, unless their file has an ``existing`` version."""
    oldest = now - KEPT_S
    ledger.replaced = {
        path: replaced for path, replaced in ledger.replaced.items() if path in existing or replaced.at > oldest
    }


def note_protected(ledger: Ledger, own: Sequence[Claim], existing: VersionsOfFiles) -> None:
    """Store which ``existing`` versions this machine's ``own`` claims protect, for the time when one of them ends."""
    # A held file is listed even without a version. Otherwise `inherit_unseen` would take it for unseen.
    protected = dict.fromkeys(held_paths(own), frozenset[str]())
    claims = ClaimsByPath(own)
    for path, versions in existing.items():
        if any(claims.on(path)):
            protected[path] = versions
    ledger.protected = protected


def held_paths(claims: Iterable[Claim]) -> set[ClaimPath]:
    """Return the files of the lockable ``claims``."""
    return {*listed_paths(claim) for claim in claims if claim.is_lockable}
