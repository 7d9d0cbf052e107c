"""Turn the edited files of one checkout into unmerged changes. Start at `record`.

An edit in a checkout was made on this machine, unless it copies somebody's commit. Git will not remember that, so the
edit is first recorded in the clone's "ledger". Only "observed" files count, which are mostly the lockable ones.

Paths are Git's. Functions may raise `CheckoutError`.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.repo import operations
from synapse_git.repo.blob_patches import SavedFile
from synapse_hub.lockable import learning, merged_edits
from synapse_hub.lockable.attributes import Lookup
from synapse_hub.lockable.candidates import ChangeCandidate
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.clone_places import ClonePlace, Where
from synapse_hub.lockable.clone_view import CloneView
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


def record(checkout: EditedCheckout, view: CloneView) -> UncommittedChanges:
    """Add a checkout's edits of observed files to the ledger, and return their changes."""
    observed = view.observed.select(checkout.head, {edit.file.path for edit in checkout.edits}, checkout.attributes)
    edits = [edit for edit in checkout.edits if edit.file.path in observed.paths]
    # During a merge, what the other side brings is no edit.
    parents = (checkout.head.commit, *operations.merged_heads(checkout.place.git_dir))

    with view.compare.reading_from_disk(_unstored_blobs(checkout.place.root, edits)):
        _add_to_ledger(view, [Save(checkout.head, edit.file, parents, edit.at) for edit in edits])
        candidates = [_candidate(checkout, edit, parents, observed.lockable) for edit in edits]
        # A file that is being committed is also staged. Its two edits give equal changes.
        changes = list(dict.fromkeys(view.changes(candidates)))
        return UncommittedChanges(changes, _merged_paths(view, checkout.head, edits, changes))


def _add_to_ledger(view: CloneView, saves: Sequence[Save]) -> None:
    """What was saved before the clone joined its project claims nothing, so it is left out."""
    learning.learn(view, view.observed.since_joining(saves))


def _candidate(
    checkout: EditedCheckout, edit: UncommittedFile, parents: tuple[str, ...], lockable: Collection[str]
) -> ChangeCandidate:
    # An edit that only the index has is set aside, like one in a stash.
    place = checkout.place if edit.is_on_disk else replace(checkout.place, where=Where.ASIDE)
    return ChangeCandidate(checkout.head, edit.file, place, is_lockable=edit.file.path in lockable, parents=parents)


def _merged_paths(
    view: CloneView, head: BasedCommit, edits: Sequence[UncommittedFile], unmerged: Sequence[UnmergedChange]
) -> set[str]:
    """Find the merged files among those ``edits`` that have no ``unmerged`` change."""
    unmerged_paths = {change.git_path for change in unmerged}
    return merged_edits.paths(view.compare, head, [edit.file for edit in edits if edit.file.path not in unmerged_paths])


def _unstored_blobs(root: str, edits: Sequence[UncommittedFile]) -> Mapping[str, SavedFile | None]:
    """Map each blob that the repository lacks to the file that has its text, or to None if it is not text."""
    unstored = [edit for edit in edits if not edit.is_stored]
    return {edit.file.oid: SavedFile(root, edit.file.path) if edit.may_be_text else None for edit in unstored}
