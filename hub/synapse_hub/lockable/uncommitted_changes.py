"""Turn the edited files of one checkout into unmerged changes. Start at `find`.

An edit in a checkout was made on this machine, unless it copies somebody's commit. So `find` first adds the edits'
versions to the ledger, and then describes them. Paths are Git's. Functions may raise `CheckoutError`.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.repo import operations
from synapse_git.repo.blob_patches import SavedFile
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable import learning
from synapse_hub.lockable.attributes import Lookup
from synapse_hub.lockable.candidates import ChangeCandidate
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.clone_places import ClonePlace, Where
from synapse_hub.lockable.clone_view import CloneView
from synapse_hub.lockable.comparing import FileComparer, MergeQuestion
from synapse_hub.lockable.file_edits import UncommittedFile
from synapse_hub.lockable.saves import Save
from synapse_hub.lockable.unmerged_commits import BasedCommit


class EditedCheckout(NamedTuple):
    """A checkout whose HEAD is ``head``. ``attributes`` tells which files its own ``.gitattributes`` make lockable."""

    place: ClonePlace
    head: BasedCommit
    attributes: Lookup
    edits: Sequence[UncommittedFile]


class UncommittedChanges(NamedTuple):
    """The ``changes`` of a checkout.

    ``merged_paths`` has the files that differ from HEAD, but only by what is merged, as after ``git reset --soft``.
    """

    changes: list[UnmergedChange]
    merged_paths: set[str]


def find(checkout: EditedCheckout, view: CloneView) -> UncommittedChanges:
    """Add the versions of the observed edits to the ledger, and return their changes."""
    head = checkout.head
    observed = view.observed.select(head, {edit.file.path for edit in checkout.edits}, checkout.attributes)
    edits = [edit for edit in checkout.edits if edit.file.path in observed.paths]

    # During a merge, what the other side brings is no edit.
    parents = (head.commit, *operations.merged_heads(checkout.place.git_dir))
    saves = [Save(head, edit.file, parents, edit.at) for edit in edits]
    in_index = replace(checkout.place, where=Where.ASIDE)
    edited = []
    for edit in edits:
        place = checkout.place if edit.is_on_disk else in_index
        edited.append(ChangeCandidate(head, edit.file, place, edit.file.path in observed.lockable, parents))

    with view.compare.reading_from_disk(_unstored_blobs(checkout.place.root, edits)):
        learning.learn(view, view.observed.since_joining(saves))
        # A file that is being committed is also staged, so it may be listed twice.
        changes = list(dict.fromkeys(view.changes(edited)))
        changed_paths = {change.git_path for change in changes}
        other_files = [edit.file for edit in edits if edit.file.path not in changed_paths]
        return UncommittedChanges(changes, _merged_paths(view.compare, head, other_files))


def _merged_paths(compare: FileComparer, head: BasedCommit, files: Sequence[FileVersion]) -> set[str]:
    """Return the paths of the ``files`` that have versions, all of which the base branch has received."""
    compare.prefetch_versions(compare.diff_from_merge_base(head, file) for file in files)
    compare.prefetch_unmerged(MergeQuestion.since_merge_base(head, file.path) for file in files)
    is_merged: dict[str, bool] = {}
    for file in files:
        versions = compare.versions(compare.diff_from_merge_base(head, file))
        unmerged = compare.unmerged(versions, file.oid, MergeQuestion.since_merge_base(head, file.path))
        # The disk and the index may each have their own file for a path. Both must be merged.
        is_merged[file.path] = is_merged.get(file.path, True) and bool(versions) and not unmerged
    return {path for path, merged in is_merged.items() if merged}


def _unstored_blobs(root: str, edits: Sequence[UncommittedFile]) -> Mapping[str, SavedFile | None]:
    """Map each blob that the repository lacks to the file that has its text, or to None if it is not text."""
    unstored = [edit for edit in edits if not edit.is_stored]
    return {edit.file.oid: SavedFile(root, edit.file.path) if edit.may_be_text else None for edit in unstored}
