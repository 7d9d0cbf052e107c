"""Decide which of this machine's changes are at risk. Start at `find`. `alert_texts` words the alerts.

A change is at risk if a colleague holds its file, its claim was lost, the limit on claims leaves it unprotected, its
base branch has a newer version, or this machine has a rival version elsewhere. An alert lasts exactly as long as its
cause. This module does no I/O.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence

from synapse_git.protocol.alerts import Alert
from synapse_hub.core.claim import Claim
from synapse_hub.lockable import alert_texts, lost_claims, rivals
from synapse_hub.lockable.changes import ChangesByPath, UnmergedChange, by_path
from synapse_hub.lockable.claim_paths import ClaimPath, ClaimsByPath
from synapse_hub.lockable.clone_places import Where
from synapse_hub.lockable.files_at_risk import FileAtRisk, OwnersVersions
from synapse_hub.lockable.known_claims import ProjectClaims


def find(
    live: ChangesByPath,
    users_files: Sequence[FileAtRisk],
    all_changed_files: Sequence[FileAtRisk],
    known: ProjectClaims,
    unfetched: OwnersVersions,
    over_limit: Collection[ClaimPath],
) -> list[Alert]:
    """Return one alert for each file and cause.

    Args:
        live: the changes that call for a lockable claim.
        users_files: the user's uncommitted files, lockable or not.
        all_changed_files: the files of all changes, also of those that call for no claim.
        over_limit: the files that are unclaimed because this machine has too many claims.
    """
    # An edit that an agent has only announced puts nothing at risk yet.
    changes = [change for of_file in live.values() for change in of_file if change.place.where is not Where.ANNOUNCED]
    by_file = by_path(changes)
    lost_files = lost_claims.find([*users_files, *all_changed_files], known)
    found = [
        *_held(by_file, users_files, known),
        *(alert_texts.lost(file, notice) for file, notice in lost_files),
        *_unprotected(by_file, over_limit),
        *(alert_texts.outdated(change) for change in changes if change.is_outdated or unfetched.outdates(change)),
        *_rivals(by_file),
    ]
    first_by_subject: dict[object, Alert] = {}
    for alert in found:
        first_by_subject.setdefault(alert.subject, alert)
    return list(first_by_subject.values())


def _foremost(of_file: Sequence[UnmergedChange]) -> UnmergedChange:
    """Return the change that stands for its file. `by_path` puts the place that the user works in first."""
    return of_file[0]


def _held(by_file: ChangesByPath, users_files: Iterable[FileAtRisk], known: ProjectClaims) -> Iterator[Alert]:
    """Yield an alert for each changed file that a colleague holds."""
    colleagues = ClaimsByPath(known.of_colleagues)
    merged_by_task = {claim.key: set(known.proved_of(claim)) for claim in known.claims}
    lockable_files = [FileAtRisk.of(_foremost(of_file)) for of_file in by_file.values()]
    for file in [*lockable_files, *users_files]:
        of_file = by_file.get(file.path, [])
        for claim in colleagues.on(file.path):
            # A claim whose change is merged is about to end.
            if file.path in merged_by_task[claim.key] or _holder_builds_on(of_file, claim, file.path):
                continue
            if of_file:
                yield alert_texts.held_change(_foremost(of_file), claim.holder)
            else:
                yield alert_texts.held_file(file, claim.holder)


def _holder_builds_on(changes: Iterable[UnmergedChange], claim: Claim, path: ClaimPath) -> bool:
    """Return true if the holder's version of a file builds on all of our ``changes``, so that none can be lost."""
    our_versions = {*change.versions for change in changes}
    reported = claim.line_of(path)
    if reported is None or not our_versions:
        return False
    return our_versions.issubset(reported.builds_on)


def _unprotected(by_file: ChangesByPath, over_limit: Collection[ClaimPath]) -> Iterator[Alert]:
    files = [FileAtRisk.of(_foremost(of_file)) for path, of_file in by_file.items() if path in over_limit]
    for root in {file.root for file in files}:
        yield from alert_texts.over_limit(root, [file for file in files if file.root == root])


def _rivals(by_file: ChangesByPath) -> Iterator[Alert]:
    """Yield an alert for each change that has a rival. A file's newest comes first, so that its alert is kept."""
    with_several_changes = [of_file for of_file in by_file.values() if len(of_file) > 1]
    for of_file in with_several_changes:
        for change in sorted(rivals.in_progress(of_file), key=lambda change: change.made_at, reverse=True):
            if other := rivals.of(change, of_file):
                yield alert_texts.rival(change, other)
