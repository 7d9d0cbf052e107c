"""Find the unmerged changes that were made in one clone, and that still exist there. Start at `Clone.observe`.

A change may be in a checkout or its index, or else in a stash or on a branch. The second kind does not change with a
save, so most passes read only the checkouts.

This only reads Git. If that fails, an error is raised, and the ledger's changes stay as they were last seen. Paths are
Git's.
"""

import os
from collections.abc import Callable, Collection, Iterable
from contextlib import closing
from typing import NamedTuple

from synapse_git.repo.checkout import Checkout
from synapse_hub.lockable import branch_files, clone_ledger, clone_refs, planned_edits, stashed_files
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.clone_caches import CloneCaches
from synapse_hub.lockable.clone_checkouts import CloneCheckouts
from synapse_hub.lockable.clone_entries import CloneLedger
from synapse_hub.lockable.clone_refs import CloneRefs
from synapse_hub.lockable.clone_view import CloneView
from synapse_hub.lockable.created_commits import CreatedCommits
from synapse_hub.lockable.edits import GitIsWriting
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.making import MadeVersions, ReceivedFile
from synapse_hub.lockable.scope import ObservedFiles, Scope


class _CommittedChanges(NamedTuple):
    """The ``changes`` on a clone's branches and in its stashes, as they were read with ``refs`` and ``scope``."""

    changes: list[UnmergedChange]
    refs: CloneRefs
    scope: Scope


class Clone:
    """One clone or submodule. ``open_checkout`` takes a root. Only one thread at a time may observe or plan.

    Attributes:
        refs: the refs as they were last read.
    """

    def __init__(self, here: Checkout, ledger: CloneLedger, open_checkout: Callable[[str], Checkout]) -> None:
        self.here = here
        self.ledger = ledger
        self.refs: CloneRefs | None = None
        self._caches = CloneCaches(here)
        self._observed = ObservedFiles(here, ledger, self._caches.diffs, self._caches.attributes)
        self.checkouts = CloneCheckouts(self._observed, open_checkout)
        self._created_commits = CreatedCommits()
        self._committed: _CommittedChanges | None = None
        self._merged: list[ReceivedFile] = []

    def observe(self, hints: Hints, scope: Scope) -> None:
        """Bring the ledger up to date. Raises: SynapseError, OSError; GitIsWriting, if a ref has moved meanwhile."""
        self._observed.scope = scope
        clone_ledger.note_written_by_agents(self.ledger, self.here.common_dir, hints.by_agents)
        with closing(self._caches):
            committed = self._read_all(hints) if hints.is_thorough else self._read_what_has_changed(hints)
        # During a commit or a stash, a change may have been seen in neither its old nor its new place.
        if committed.refs.is_outdated():
            raise GitIsWriting
        clone_ledger.store_changes(self.ledger, committed.changes + self.checkouts.changes())

    def _read_all(self, hints: Hints) -> _CommittedChanges:
        """Read the refs, the commits and the checkouts. Return the changes that are not in a checkout."""
        self._committed = None
        refs = clone_refs.read(self.here, self._caches.diffs, clone_ledger.oldest_version_at(self.ledger))
        self._caches.forget_outdated()
        self.checkouts.follow(refs, self.ledger.changes)
        self.refs = refs
        # Without a main branch, there is nothing that a change could be merged into.
        changes = self._read_all_places(self._view(refs), hints) if refs.has_main else []
        self._committed = _CommittedChanges(changes, refs, self._observed.scope)
        return self._committed

    def _read_all_places(self, view: CloneView, hints: Hints) -> list[UnmergedChange]:
        """Update `checkouts`, and return the changes in stashes and on branches."""
        view.refs.preload_merge_bases()
        view.drop_merged()
        # Each step adds versions to the ledger that the later ones may build on.
        self._created_commits.learn(view)
        self.checkouts.update(view, hints)
        in_stashes = stashed_files.changes(view)
        return in_stashes + branch_files.changes(view, self.checkouts)

    def _read_what_has_changed(self, hints: Hints) -> _CommittedChanges:
        """Do as `_read_all` does, but skip the commits if no ref has moved."""
        if committed := self._committed_if_valid():
            self.checkouts.update(self._view(committed.refs), hints)
        else:
            committed = self._read_all(hints)
        self._recheck_vanished_files(committed, hints)
        return committed

    def _recheck_vanished_files(self, committed: _CommittedChanges, hints: Hints) -> None:
        """Look at a file in every checkout before its change counts as gone. A save may not have been reported yet."""
        still_changed = _paths(committed.changes + self.checkouts.changes())
        vanished = _paths(self.ledger.changes) - still_changed
        if vanished:
            as_if_saved = hints._replace(saved=dict.fromkeys(self.checkouts.by_git_dir, vanished))
            self.checkouts.update(self._view(committed.refs), as_if_saved)

    def _committed_if_valid(self) -> _CommittedChanges | None:
        committed = self._committed
        if committed and committed.scope == self._observed.scope and not committed.refs.is_outdated():
            return committed
        return None

    def _view(self, refs: CloneRefs) -> CloneView:
        compare, made = self._caches.comparer(refs), MadeVersions(self.ledger.made)
        return CloneView(refs, self._caches.diffs, compare, self._observed, made, self._merged)

    # ---- what the last pass has found ----

    @property
    def has_lockable(self) -> bool:
        return self._observed.scope.has_lockable

    def knows(self, here: Checkout) -> bool:
        """Return true if a checkout's lockable files were observed at the last pass."""
        return self.has_lockable and self.refs is not None and os.path.realpath(here.git_dir) in self.refs.heads

    def has_moved(self) -> bool:
        """Return true if the branches must be read again, as after a ref has moved."""
        return self._committed_if_valid() is None

    def take_merged(self) -> list[ReceivedFile]:
        """Return the files of which a version was found merged since the last call."""
        merged, self._merged = self._merged, []
        return merged

    def planned(self, here: Checkout, paths: Collection[str], at: float) -> list[UnmergedChange]:
        """Return the changes that an edit of ``paths`` would make ``at`` a Unix time. Raises: CheckoutError."""
        checkout = self.checkouts.get(here)
        if not self.refs or not checkout:
            return []
        with closing(self._caches):
            return planned_edits.changes(self._view(self.refs), checkout, paths, at)


def _paths(changes: Iterable[UnmergedChange]) -> set[str]:
    return {change.git_path for change in changes}
