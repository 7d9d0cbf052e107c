"""Add what a pass has learned to a project's ledger, and drop what is no longer needed.

The ledger is what this machine stores about a project; `Ledger` describes its fields. A "version" is the id of one
unmerged change of a file. These functions change the ledger in place, so the caller holds its lock. They do no I/O.
"""

from collections.abc import Iterable, Sequence

from synapse_git.repo.checkout import Checkout
from synapse_hub.core.claim import Claim
from synapse_hub.lockable import end_pruning, migrations
from synapse_hub.lockable.changes import ClaimPath, ClaimsByPath, UnmergedChange, claim_path, listed_paths
from synapse_hub.lockable.ledger import KEPT_S, Ledger, VersionsByPath
from synapse_hub.lockable.making import ReceivedFile
from synapse_hub.lockable.present_work import PresentWork


def versions_of(changes: Iterable[UnmergedChange]) -> VersionsByPath:
    versions: VersionsByPath = {}
    for change in changes:
        versions[change.path] = versions.get(change.path, frozenset()) | change.versions
    return versions


def inherit_unseen(ledger: Ledger, held: Iterable[Claim]) -> None:
    """Mark the files of this machine's lockable claims that no pass has seen, so that any change keeps them claimed.

    Such a claim comes from an earlier release, or has moved here from another project.
    """
    for claim in held:
        ledger.inherited.update(path for path in listed_paths(claim) if path not in ledger.protected)


def note_merged(ledger: Ledger, here: Checkout, files: Iterable[ReceivedFile]) -> None:
    """Record the merges that a clone has found. A later step tells the team's owner what they have overwritten."""
    for file in files:
        path = claim_path(here, file.path)
        ledger.merged.add(path)
        ledger.note_replaced(path, file.overwritten, unreported_base=file.base)


def prune(ledger: Ledger, present: PresentWork, now: float) -> None:
    """Drop what can no longer affect a plan or an alert. The four fields are independent of each other."""
    ends = [migrations.with_versions(end, present) for end in ledger.ends]
    ledger.ends = end_pruning.still_relevant(ends, present, now)

    oldest = now - KEPT_S
    ledger.replaced = {
        path: record for path, record in ledger.replaced.items() if path in present.versions or record.at > oldest
    }

    held = _held_paths(present.claims)
    ledger.merged &= held
    may_have_change = present.versions.keys() | held.intersection(present.undecided)
    ledger.inherited &= may_have_change


def note_protected(ledger: Ledger, own: Sequence[Claim], existing: VersionsByPath) -> None:
    """Store which ``existing`` versions this machine's ``own`` claims protect, for the time when one of them ends."""
    # A held file is listed even without a version. Otherwise `inherit_unseen` would take it for unseen.
    held = dict.fromkeys(_held_paths(own), frozenset[str]())
    ledger.protected = held | ClaimsByPath(own).within(existing)


def note_reported(ledger: Ledger, own: Sequence[Claim], changes: Iterable[UnmergedChange]) -> None:
    """Store the versions of those ``changes`` whose merge a colleague can prove from the reports of ``own`` claims."""
    files_to_merge = {file.version for claim in own if claim.report for file in claim.report.files}
    ledger.reported = {}
    for change in changes:
        if change.file.version in files_to_merge:
            # The earlier commits of its branch are merged with it, and so is a rival that it has won against.
            with_earlier = change.includes | change.versions
            ledger.reported[change.path] = ledger.reported.get(change.path, frozenset()) | with_earlier


def _held_paths(claims: Iterable[Claim]) -> set[ClaimPath]:
    """Return the files of the lockable ``claims``."""
    return {*listed_paths(claim) for claim in claims if claim.is_lockable}
