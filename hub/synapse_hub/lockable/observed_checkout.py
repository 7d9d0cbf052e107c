"""Keep the uncommitted changes of one checkout up to date. Start at `ObservedCheckout.update`.

The checkout is read again only if it may have changed. If it cannot be read, it keeps its last changes, since what we
cannot see is not gone. Paths are Git's. Methods may raise `SynapseError` and `OSError`.
"""

import os
import time
from collections.abc import Callable, Collection, Sequence

from synapse_git.repo import checkout, operations
from synapse_git.repo.checkout import Checkout
from synapse_hub.lockable import places, uncommitted_changes
from synapse_hub.lockable.candidates import ChangeCandidate
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.checkout_edits import CheckoutEdits
from synapse_hub.lockable.checkout_files import CheckoutFiles, Listing, NoListing
from synapse_hub.lockable.clone_places import ClonePlace, Where
from synapse_hub.lockable.clone_refs import CloneRefs
from synapse_hub.lockable.clone_view import CloneView
from synapse_hub.lockable.file_edits import UncommittedFile
from synapse_hub.lockable.hints import CheckoutHints
from synapse_hub.lockable.scope import ObservedFiles
from synapse_hub.lockable.uncommitted_changes import UncommittedChanges
from synapse_hub.lockable.unmerged_commits import BasedCommit


class ObservedCheckout:
    """The checkout whose git dir has the real path ``git_dir``. ``open_checkout`` takes a root.

    Attributes:
        head: the commit that it is on.
        files: reads its files. It is None until the first `update` that finds the checkout's folder.
        changes: its uncommitted changes, as last seen.
        merged_paths: the files that differ from HEAD only by what is merged.
    """

    def __init__(
        self, git_dir: str, head: BasedCommit, observed: ObservedFiles, open_checkout: Callable[[str], Checkout]
    ) -> None:
        self.head = head
        self.files: CheckoutFiles | None = None
        self.changes: list[UnmergedChange] = []
        self.merged_paths = set[str]()
        self._git_dir = git_dir
        self._observed = observed
        self._open_checkout = open_checkout
        # The stamp of `files` for which `changes` is valid, or None if the checkout must be read again.
        self._stamp: object = None

    def restart(self, head: BasedCommit, stored_changes: list[UnmergedChange]) -> None:
        """Go back to the stored changes, and have the next `update` work them out again for new refs."""
        self.head = head
        self.changes = stored_changes
        self._stamp = None

    def forget_files(self) -> None:
        """Have the next `update` ask Git about all files."""
        if self.files:
            self.files.forget()
        self._stamp = None

    def update(self, view: CloneView, hints: CheckoutHints) -> None:
        """Bring `changes` up to date, and add new versions to the ledger."""
        files = self._open_files()
        if files and hints.is_empty and self._stamp == files.stamp():
            return
        self._stamp = None
        if not files:
            self._mark_unseen()
            return

        # A running commit has locked the index, so its files come from its hook. They count even without a listing.
        being_committed = [UncommittedFile(file, time.time()) for file in hints.committing]
        known_blobs = {change.file.oid for change in self.changes} | {file.oid for file in hints.committing}
        match files.read(view.refs, self.head, hints, known_blobs):
            case Listing(edits, stamp):
                self.changes, self.merged_paths = self._compare(files, [*edits, *being_committed], view)
                self._stamp = stamp
            case NoListing.BUSY:
                self._add(self._compare(files, being_committed, view).changes)
            case NoListing.UNREADABLE:
                self._mark_unseen()
                self._add(self._compare(files, being_committed, view).changes)

    def planned(self, view: CloneView, paths: Collection[str], at: float) -> list[UnmergedChange]:
        """Return the changes that an edit of the lockable ``paths`` would make ``at`` a Unix time."""
        place = self._place(view.refs, Where.ANNOUNCED)
        files = [view.compare.file_in(self.head.commit, path) for path in paths]
        in_head = [ChangeCandidate(self.head, file, place, is_lockable=True) for file in files]
        return view.planned(in_head, self.changes, at)

    @property
    def here(self) -> Checkout | None:
        """The checkout, if it was opened and its folder still exists."""
        files = self.files
        return files.here if files and os.path.isdir(files.here.root) else None

    def _mark_unseen(self) -> None:
        self.changes = [change.as_unseen() for change in self.changes]

    def _add(self, changes: list[UnmergedChange]) -> None:
        self.changes = list(dict.fromkeys(changes + self.changes))

    def _open_files(self) -> CheckoutFiles | None:
        """Return `files` for the checkout's present folder, or None if that is missing."""
        root = os.path.realpath(checkout.work_tree(self._git_dir, os.environ))
        # For a missing folder, `work_tree` returns the git dir.
        if root == self._git_dir:
            return None
        if not self.files or self.files.here.root != root:
            self.files = CheckoutFiles(self._open_checkout(root), self._git_dir, self._observed)
        return self.files

    def _compare(self, files: CheckoutFiles, edits: Sequence[UncommittedFile], view: CloneView) -> UncommittedChanges:
        # Describing the place gives the checkout an id, which one without edits does not need.
        if not edits:
            return UncommittedChanges(changes=[], merged_paths=set())
        observed = self._observed.select(self.head, {edit.file.path for edit in edits}, files.attributes)
        checkout_edits = CheckoutEdits(
            place=self._place(view.refs, Where.CHECKOUT),
            head=self.head,
            parents=(self.head.commit, *operations.merged_heads(self._git_dir)),
            edits=[edit for edit in edits if edit.file.path in observed.paths],
            lockable=observed.lockable,
        )
        return uncommitted_changes.record(checkout_edits, view)

    def _place(self, refs: CloneRefs, where: Where) -> ClonePlace:
        return places.of(refs, where, refs.heads[self._git_dir], self.head, self.here)
