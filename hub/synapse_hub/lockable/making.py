"""Keep a clone's table of the versions that were made in it, and are not merged. Start at `MadeVersions.add`.

A "version" is the id of one hunk of a text file against its merge base, or else the file's blob. Git does not record
on which machine a version was made, so this table does.

Say main has the picture A. Ana commits B on a branch, and then saves C. Both B and C were made here. C "builds on" B,
since B is in the history of her HEAD. C also "replaces" B, since the file no longer has it. Once C is merged, B is
obsolete too, although main has never had it.

This module does no I/O. `learning` fills the table. Paths are Git's.
"""

import time
from collections.abc import Collection
from typing import NamedTuple

from msgspec.structs import replace

from synapse_hub.lockable import lineage
from synapse_hub.lockable.changes import GitPath
from synapse_hub.lockable.clone_entries import Made
from synapse_hub.lockable.lineage import FileState, MadeHere
from synapse_hub.lockable.saves import Save
from synapse_hub.lockable.version_ids import BlobId, VersionId


class ReceivedFile(NamedTuple):
    """A file of which the branch ``base`` has received a version, and the versions that this has ``overwritten``."""

    path: GitPath
    base: str
    overwritten: frozenset[VersionId]


class SavedStates(NamedTuple):
    """A file at its merge base, in each ``earlier`` unmerged commit below a save, and as it was ``saved``."""

    at_merge_base: BlobId
    earlier: list[FileState]
    saved: FileState


class MadeVersions(NamedTuple):
    """The table, by path and then by version. It belongs to the stored ledger, and is changed in place."""

    by_path: dict[GitPath, dict[VersionId, Made]]

    def of(self, path: GitPath) -> MadeHere:
        return self.by_path.get(path, {})

    def describe(self, save: Save, states: SavedStates) -> Made:
        """Return the table's entry for the versions that a save has made."""
        builds_on = lineage.of(states.earlier, self.of(save.file.path))
        still_in_file = {states.at_merge_base, states.saved.blob, *states.saved.versions}
        return Made(
            at=min(save.at, time.time()),
            blob=save.file.oid,
            bases=save.head.bases,
            fork=save.head.fork,
            builds_on=builds_on,
            replaces=builds_on - still_in_file,
            is_committed=save.is_committed,
        )

    def add(self, path: GitPath, versions: Collection[VersionId], made: Made) -> None:
        for version in versions:
            self.by_path.setdefault(path, {})[version] = made

    def remove(self, path: GitPath, version: VersionId) -> None:
        del self.by_path[path][version]

    def mark_committed(self, path: GitPath, versions: Collection[VersionId]) -> None:
        """Note that saved versions are now in a commit. They are then remembered for a while after it is dropped."""
        for version in self.of(path).keys() & versions:
            self.by_path[path][version] = replace(self.by_path[path][version], is_committed=True)
