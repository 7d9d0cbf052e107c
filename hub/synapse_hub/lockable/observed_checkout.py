"""Keep the uncommitted changes of one checkout up to date. Start at `ObservedCheckout.update`.

If the checkout cannot be read, it keeps its last changes, since what we cannot see is not gone. They are then marked as
"unseen": they keep their claims, but take no new ones. Methods may raise `SynapseError` and `OSError`.
"""

import time
from collections.abc import Sequence

from synapse_git.repo import operations
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable import places, uncommitted_changes
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.checkout_edits import CheckoutEdits
from synapse_hub.lockable.checkout_reader import CheckoutReader, NoList
from synapse_hub.lockable.clone_places import ClonePlace, Where
from synapse_hub.lockable.clone_refs import CloneRefs
from synapse_hub.lockable.clone_view import CloneView
from synapse_hub.lockable.file_edits import UncommittedFile
from synapse_hub.lockable.hints import CheckoutHints
from synapse_hub.lockable.uncommitted_changes import UncommittedChanges
from synapse_hub.lockable.unmerged_commits import BasedCommit


class ObservedCheckout:
    """One checkout, whose files ``reader`` lists.

    Attributes:
        head: the commit that it is on.
        changes: its uncommitted changes, as last seen.
        merged_paths: the edited files whose edits are merged already, as last seen.
    """

    def __init__(self, reader: CheckoutReader, head: BasedCommit) -> None:
        self.reader = reader
        self.head = head
        self.changes: list[UnmergedChange] = []
        self.merged_paths = set[str]()

    def move_to(self, head: BasedCommit, last_changes: list[UnmergedChange]) -> None:
        """Follow a move of the clone's refs. ``last_changes`` stand in until `update` can read the checkout again."""
        self.head = head
        self.changes = last_changes
        self.reader.expire()

    def update(self, view: CloneView, hints: CheckoutHints) -> None:
        """Bring `changes` up to date. ``hints`` has what the hub has heard about the checkout since the last call."""
        known_blobs = {change.file.oid for change in self.changes} | {file.oid for file in hints.committing}
        listed = self.reader.read(view.refs, self.head, hints, known_blobs)
        match listed:
            case NoList.UNCHANGED | NoList.BUSY:
                pass
            case NoList.UNREADABLE:
                self.changes = [change.as_unseen() for change in self.changes]
            case list(edits):
                self.changes, self.merged_paths = self._record_edits(view, edits)
        if hints.committing and self.reader.opened:
            self._add_running_commit(view, hints.committing)

    def _add_running_commit(self, view: CloneView, files: Sequence[FileVersion]) -> None:
        """Add the files that the commit's hook has named. The reader may lack them, as in ``git commit -a``."""
        edits = [UncommittedFile(file, at=time.time()) for file in files]
        of_commit = self._record_edits(view, edits).changes
        without_duplicates = dict.fromkeys(of_commit + self.changes)
        self.changes = list(without_duplicates)

    def _record_edits(self, view: CloneView, edits: Sequence[UncommittedFile]) -> UncommittedChanges:
        """Record that ``edits`` were made on this machine, and return their changes."""
        if not edits:
            return UncommittedChanges(changes=[], merged_paths=set())
        selected = self.reader.select(self.head, {edit.file.path for edit in edits})
        checkout_edits = CheckoutEdits(
            place=self.place(view.refs, Where.CHECKOUT),
            head=self.head,
            parents=(self.head.commit, *operations.merged_heads(self.reader.git_dir)),
            edits=[edit for edit in edits if edit.file.path in selected.paths],
            lockable=selected.lockable,
        )
        return uncommitted_changes.record(checkout_edits, view)

    def place(self, refs: CloneRefs, where: Where) -> ClonePlace:
        """Describe this checkout as the place of a change. That gives it an id, if it has none yet."""
        branch = refs.heads[self.reader.git_dir]
        return places.of(refs, where, tip=branch, commit=self.head, in_checkout=self.reader.opened)
