"""Define the unmerged change of a file, which `observing` finds and `plan` decides on.

A "version" is the id of one hunk of a text file, or of a binary file's whole content. The examples below are about
story.txt: Ben has pushed the hunk B on a branch, and Ana has added the hunk C on top of that branch.
"""

from collections.abc import Iterable, Sequence

import msgspec
from msgspec.structs import replace

from synapse_git.claimed_work.report import ReportedFile
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.clone_places import ClonePlace, Where
from synapse_hub.lockable.version_ids import Lineage, VersionId, VersionsByPath

type GitPath = str
"""A path as Git prints it in the file's own clone or submodule."""


class UnmergedChange(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, gc=False):
    """What this machine has changed in one file, as one checkout, branch or stash has it."""

    # The file's name in claims. It differs from `git_path` in a submodule, and where Git ignores case.
    path: ClaimPath
    # Its mode and blob in that place.
    file: ReportedFile
    place: ClonePlace

    # The versions that were made on this machine: for Ana, C. There is at least one.
    versions: frozenset[VersionId]
    # The unmerged work that those were made on top of: B.
    made_on: Lineage = frozenset()
    # All that the file descends from: B, C, and the file as its merge base has it.
    includes: Lineage
    # The Unix time of the newest of `versions`.
    made_at: float

    # The base branch has changed the file meanwhile, as when somebody else's pull request was merged.
    is_outdated: bool = False
    # The place also has a colleague's later work, as when Ben has pushed a hunk D on top of C.
    is_mixed: bool = False
    # False for a file without Git's attribute `lockable`. Its change claims nothing, and can only raise an alert.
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


def by_path(changes: Iterable[UnmergedChange]) -> ChangesByPath:
    """Group changes by their file. Each list is in the order of `Where`."""
    order = {where: number for number, where in enumerate(Where)}
    grouped: ChangesByPath = {}
    for change in sorted(changes, key=lambda change: order[change.place.where]):
        grouped.setdefault(change.path, []).append(change)
    return grouped


def foremost(of_file: Sequence[UnmergedChange]) -> UnmergedChange:
    """Return the change that the user most likely works on, from one of the lists of `by_path`."""
    return of_file[0]


def versions_of(changes: Iterable[UnmergedChange]) -> VersionsByPath:
    versions: VersionsByPath = {}
    for change in changes:
        versions[change.path] = versions.get(change.path, frozenset()) | change.versions
    return versions
