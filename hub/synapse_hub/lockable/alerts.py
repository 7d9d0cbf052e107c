"""Decide which of this machine's changes are at risk. Start at `find`. `alert_texts` words the alerts.

A change is at risk if a colleague holds its file, its claim was lost, the limit on claims leaves it unprotected, its
base branch has a newer version, or this machine has a rival version elsewhere. An alert lasts exactly as long as its
cause. This module does no I/O.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence

from synapse_git.protocol.alerts import Alert
from synapse_hub.lockable import alert_texts, held_files, lost_claims, rivals
from synapse_hub.lockable.changes import ChangesByPath, by_path, foremost
from synapse_hub.lockable.claim_paths import ClaimPath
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
        all_changed_files: the files of all changes, also of those that call for no claim. Only a lost claim puts
            those at risk.
        unfetched: the merges that the team knows of, and that this machine has not fetched.
        over_limit: the files that are unclaimed because this machine has too many claims.
    """
    made = _without_announced(live)
    return [
        *_one_per_file(held_files.alerts(made, users_files, known)),
        *_one_per_file(_lost([*users_files, *all_changed_files], known)),
        *_unprotected(made, over_limit),
        *_outdated(made, unfetched),
        *_with_rivals(made),
    ]


def _without_announced(live: ChangesByPath) -> ChangesByPath:
    """An edit that an agent has only announced puts nothing at risk yet."""
    all_changes = [*changes for changes in live.values()]
    return by_path(change for change in all_changes if change.place.where is not Where.ANNOUNCED)


def _one_per_file(alerts: Iterable[Alert]) -> list[Alert]:
    """Keep the first of the alerts that have the same cause, and are about the same file of the same clone."""
    first: dict[object, Alert] = {}
    for alert in alerts:
        first.setdefault(alert.subject, alert)
    return list(first.values())


def _lost(changed_files: Sequence[FileAtRisk], known: ProjectClaims) -> list[Alert]:
    return [alert_texts.lost(file, notice) for file, notice in lost_claims.find(changed_files, known)]


def _unprotected(made: ChangesByPath, over_limit: Collection[ClaimPath]) -> Iterator[Alert]:
    files = [FileAtRisk.of(foremost(changes)) for path, changes in made.items() if path in over_limit]
    for root in {file.root for file in files}:
        yield from alert_texts.over_limit(root, [file for file in files if file.root == root])


def _outdated(made: ChangesByPath, unfetched: OwnersVersions) -> Iterator[Alert]:
    for changes in made.values():
        outdated = [change for change in changes if change.is_outdated or unfetched.outdates(change)]
        yield from _one_per_file(alert_texts.outdated(change) for change in outdated)


def _with_rivals(made: ChangesByPath) -> Iterator[Alert]:
    """Alert the user to a file's newest change with a rival in each clone, since that is the one to give up."""
    for changes in made.values():
        if len(changes) < 2:
            continue
        newest_first = sorted(rivals.in_progress(changes), key=lambda change: change.made_at, reverse=True)
        with_rival = [(change, other) for change in newest_first if (other := rivals.of(change, changes))]
        yield from _one_per_file(alert_texts.rival(change, other) for change, other in with_rival)
