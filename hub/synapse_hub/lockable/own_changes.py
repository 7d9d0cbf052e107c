"""Describe this machine's part in a changed file as an `UnmergedChange`. Start at `of`.

The change says which versions are ours, what they descend from, and whether the base branch has moved past them.

This module does no I/O. `candidates` reads the facts from Git.
"""

from collections.abc import Collection, Iterable
from typing import NamedTuple

from synapse_git.claimed_work.report import ReportedFile
from synapse_hub.lockable import lineage
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.clone_places import ClonePlace
from synapse_hub.lockable.lineage import FileState, MadeHere
from synapse_hub.lockable.version_ids import BlobId, Lineage, VersionId


class FileHistory(NamedTuple):
    """The states of a file on both sides of its merge base.

    Attributes:
        now: as the checkout, branch or stash has it.
        earlier: as each unmerged commit on the way there had it.
        on_base: as the base branch has it now.
    """

    at_merge_base: BlobId
    now: FileState
    earlier: list[FileState]
    on_base: FileState

    @property
    def unmerged_states(self) -> list[FileState]:
        return [self.now, *self.earlier]

    def is_outdated(self, includes: Lineage) -> bool:
        """Return true if the base branch has a change of the file that is not among ``includes``."""
        has_blob_of_base = self.on_base.blob in includes
        has_versions_of_base = self.on_base.versions <= includes
        return not (has_blob_of_base or has_versions_of_base)


class FileFacts(NamedTuple):
    """A ``file`` in one ``place``, as Git has it.

    ``unmerged_versions`` are those that the place adds to the file, whoever made them, and that the base branch lacks.
    """

    path: ClaimPath
    file: ReportedFile
    place: ClonePlace
    is_lockable: bool
    unmerged_versions: Collection[VersionId]
    history: FileHistory

    @property
    def git_path(self) -> str:
        return self.file.version.path


def of(facts: FileFacts, made_here: MadeHere) -> UnmergedChange | None:
    """Return this machine's change of a file, or None if none of its unmerged versions was made in this clone."""
    own_versions = frozenset(version for version in facts.unmerged_versions if version in made_here)
    if not own_versions:
        return None
    made_on = lineage.made_on(own_versions, made_here)
    includes = _includes(facts.history, made_here)
    added_by_others = facts.history.now.versions.difference(made_here, made_on)
    return UnmergedChange(
        path=facts.path,
        file=facts.file,
        place=facts.place,
        versions=own_versions,
        made_on=made_on,
        includes=includes,
        made_at=max(made_here[version].at for version in own_versions),
        is_outdated=facts.history.is_outdated(includes),
        is_mixed=bool(added_by_others),
        is_lockable=facts.is_lockable,
    )


def announced(
    in_head: FileFacts, made_here: MadeHere, uncommitted: Iterable[UnmergedChange], at: float
) -> UnmergedChange:
    """Return the change that an edit would make ``at`` a Unix time, on top of the file's ``uncommitted`` changes."""
    includes = _includes(in_head.history, made_here).union(*(change.includes for change in uncommitted))
    return UnmergedChange(
        path=in_head.path,
        file=in_head.file,
        place=in_head.place,
        # The edit's content is not known yet, so its time stands in for its version.
        versions=frozenset({f"{at}"}),
        made_on=lineage.of(in_head.history.unmerged_states, made_here),
        includes=includes,
        made_at=at,
        is_outdated=in_head.history.is_outdated(includes),
    )


def _includes(history: FileHistory, made_here: MadeHere) -> Lineage:
    """Return all that a file has or has had, from its merge base on."""
    return lineage.of(history.unmerged_states, made_here) | {history.at_merge_base, history.now.blob}
