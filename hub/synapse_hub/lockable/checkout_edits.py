"""Define `CheckoutEdits`: the uncommitted edits of one checkout, in the forms that their readers need.

A file can have two edits, if the index and the disk differ from HEAD in different ways. This module does no I/O.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.repo.blob_patches import SavedFile
from synapse_hub.lockable.candidates import ChangeCandidate
from synapse_hub.lockable.clone_places import ClonePlace, Where
from synapse_hub.lockable.file_edits import UncommittedFile
from synapse_hub.lockable.saves import Save
from synapse_hub.lockable.unmerged_commits import BasedCommit


class CheckoutEdits(NamedTuple):
    """The ``edits`` in the checkout ``place``, which is on the commit ``head``.

    Attributes:
        parents: the commits that the next commit will have as its parents. During a merge, there are several.
        lockable: the edited paths that have Git's attribute ``lockable``.
    """

    place: ClonePlace
    head: BasedCommit
    parents: tuple[str, ...]
    edits: Sequence[UncommittedFile]
    lockable: Collection[str]

    def as_saves(self) -> list[Save]:
        return [Save(self.head, edit.file, self.parents, edit.at) for edit in self.edits]

    def as_candidates(self) -> list[ChangeCandidate]:
        return [self._candidate(edit) for edit in self.edits]

    def _candidate(self, edit: UncommittedFile) -> ChangeCandidate:
        in_index_only = replace(self.place, where=Where.ASIDE)
        return ChangeCandidate(
            head=self.head,
            file=edit.file,
            place=self.place if edit.is_on_disk else in_index_only,
            is_lockable=edit.file.path in self.lockable,
            parents=self.parents,
        )

    def unstored_blobs(self) -> dict[str, SavedFile | None]:
        """Map each blob that the repository lacks to the file that has its text, or to None if it is not text."""
        found = {}
        for edit in self.edits:
            if not edit.is_stored:
                found[edit.file.oid] = SavedFile(self.place.root, edit.file.path) if edit.may_be_text else None
        return found
