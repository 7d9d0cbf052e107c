"""Define the unmerged change of a file, which `observing` finds and `plan` decides on.

Say main has the picture A. Ben has pushed B on a branch, and Ana has saved C on top of that branch. Her change has:

    versions   {C}         what she has made
    made_on    {B}         the unmerged work that she has started from
    includes   {A, B, C}   all that her file descends from, so that merging it loses none of them

A picture has one version, which is its blob. A text file has one version for each hunk.
"""

from collections.abc import Iterable

import msgspec
from msgspec.structs import replace

from synapse_git.claimed_work.report import ReportedFile
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.clone_places import ClonePlace, Where

type GitPath = str
type BlobId = str
type VersionId = str
"""Identifies a hunk or a whole binary file against the merge base. It stays the same in a rebase."""
type Lineage = frozenset[VersionId | BlobId]
"""Earlier states of a file. Each is listed both by its versions and by its blob, so that either can be looked up."""


class UnmergedChange(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, gc=False):
    """What this machine has changed in one file, as one place has it.

    Attributes:
        file: the file's mode and blob in that place, and Git's path of it.
        versions: never empty. The module's example shows it, and the next two fields.
        made_at: the Unix time of its newest version.
        is_outdated: the base branch has a version that is not in ``includes``.
        is_mixed: somebody else has changed the file further.
        is_lockable: the file has Git's attribute ``lockable``. Others are observed only after a claim on them was lost.
    """

    path: ClaimPath
    file: ReportedFile
    place: ClonePlace
    versions: frozenset[VersionId]
    made_on: Lineage = frozenset()
    includes: Lineage
    made_at: float
    is_outdated: bool = False
    is_mixed: bool = False
    is_lockable: bool = True

    @property
    def git_path(self) -> GitPath:
        return self.file.version.path

    def builds_on(self, other: UnmergedChange) -> bool:
        """Return true if merging this change would lose nothing of ``other``."""
        return other.versions <= self.includes

    def as_unseen(self) -> UnmergedChange:
        """Return this change for a place that cannot be read now."""
        return replace(self, place=replace(self.place, is_unseen=True))


type ChangesByPath = dict[ClaimPath, list[UnmergedChange]]
type VersionsByPath = dict[ClaimPath, frozenset[VersionId]]


def by_path(changes: Iterable[UnmergedChange]) -> ChangesByPath:
    """Group changes by their file. Each list is in the order of `Where`."""
    order = {where: number for number, where in enumerate(Where)}
    grouped: ChangesByPath = {}
    for change in sorted(changes, key=lambda change: order[change.place.where]):
        grouped.setdefault(change.path, []).append(change)
    return grouped


def versions_of(changes: Iterable[UnmergedChange]) -> VersionsByPath:
    versions: VersionsByPath = {}
    for change in changes:
        versions[change.path] = versions.get(change.path, frozenset()) | change.versions
    return versions
