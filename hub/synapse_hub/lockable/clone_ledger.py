"""Update one clone's entry in the ledger after a pass, and drop what it no longer needs. Start at `store_changes`.

Besides the clone's changes, the entry lists the versions that were made in it, and the files that agents have written.
That second list makes their untracked files count. Paths are Git's.
"""

import os
import time
from collections.abc import Collection, Mapping

from synapse_git.base import os_paths
from synapse_git.repo import checkout, refs
from synapse_hub.lockable.changes import GitPath, UnmergedChange
from synapse_hub.lockable.clone_entries import CloneLedger, Made
from synapse_hub.lockable.ledger import KEPT_S
from synapse_hub.lockable.version_ids import VersionId

type MadeByPath = dict[GitPath, dict[VersionId, Made]]


def note_written_by_agents(ledger: CloneLedger, common_dir: str, written: Mapping[str, Collection[GitPath]]) -> None:
    """Add the files that agents have written in the clone at ``common_dir``. ``written`` has all clones, by git dir."""
    for git_dir, paths in written.items():
        is_of_this_clone = os.path.realpath(refs.common_dir(git_dir)) == os.path.realpath(common_dir)
        if is_of_this_clone:
            ledger.written_by_agents.setdefault(git_dir, set()).update(paths)


def store_changes(ledger: CloneLedger, changes: list[UnmergedChange]) -> None:
    """Replace the clone's changes, and forget the versions and files that have gone with the old ones."""
    if changes == ledger.changes:
        return
    ledger.changes = changes
    ledger.made = _remaining_versions(ledger.made, changes, time.time())
    ledger.written_by_agents = _remaining_files(ledger)


def oldest_version_at(ledger: CloneLedger) -> float:
    """Return the Unix time of the oldest version that was made in the clone, or the present time if it has none."""
    return min((made.at for of_path in ledger.made.values() for made in of_path.values()), default=time.time())


def _remaining_versions(made_by_path: MadeByPath, changes: list[UnmergedChange], now: float) -> MadeByPath:
    """Keep the versions that one of the ``changes`` has, or that may come back."""
    existing = {(change.git_path, version) for change in changes for version in change.versions}
    remaining: MadeByPath = {}
    for path, of_path in made_by_path.items():
        for version, made in of_path.items():
            # `git reset ORIG_HEAD` can bring a dropped commit back.
            may_come_back = made.is_committed and made.at > now - KEPT_S
            if may_come_back or (path, version) in existing:
                remaining.setdefault(path, {})[version] = made
    return remaining


def _remaining_files(ledger: CloneLedger) -> dict[str, set[GitPath]]:
    """Keep the agents' files that are on the disk, or that still have a version, as in a stash."""
    remaining = {}
    for git_dir, paths in ledger.written_by_agents.items():
        root = checkout.work_tree(git_dir, os.environ)
        on_disk = {path for path in paths if os.path.lexists(os_paths.full(root, path))}
        if kept := on_disk | paths.intersection(ledger.made):
            remaining[git_dir] = kept
    return remaining
