"""Find the unmerged changes that were made in one clone, and that still exist there. Start at `Clone.observe`.

A change may be in a checkout or its index, which `CloneCheckouts` reads, or in a stash or on a branch, which
`CloneCommits` reads. Both note in the clone's ledger which versions of a file were made here.

This only reads Git. If that fails, an error is raised, and the ledger's changes stay as they were last seen. Paths are
Git's.
"""

import os
import time
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import closing
from functools import partial
from typing import NamedTuple

from synapse_git.base import files, os_paths
from synapse_git.claimed_work.versions import VersionCache
from synapse_git.repo import checkout, lockable_files, refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GitObjects
from synapse_hub.lockable.attributes import LockableAttribute
from synapse_hub.lockable.branches import CloneRefs
from synapse_hub.lockable.candidates import ChangeBuilder, ChangeCandidate
from synapse_hub.lockable.changes import BaseBranch, UnmergedChange, Where
from synapse_hub.lockable.clone_checkouts import CloneCheckouts
from synapse_hub.lockable.clone_commits import CloneCommits
from synapse_hub.lockable.comparing import FileComparer
from synapse_hub.lockable.edits import GitIsWriting
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.ledger import CloneLedger
from synapse_hub.lockable.making import MadeVersions, ReceivedFile
from synapse_hub.lockable.scope import ObservedFiles, Scope
from synapse_hub.lockable.unmerged_commits import Diffs


class _CloneStamp(NamedTuple):
    """While this stays the same, so do the changes on a clone's branches and in its stashes."""

    untracked_attributes: list[files.Stamp]
    refs: object
    stash: object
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
        self._merged: list[ReceivedFile] = []
        self._objects = GitObjects(here.common_dir)
        self._diffs = Diffs(here.common_dir)
        self._versions = VersionCache(here.common_dir)
        self._attributes = LockableAttribute(here)
        self._observed = ObservedFiles(here, ledger, self._diffs, self._attributes)
        self._checkouts = CloneCheckouts(here, ledger, self._observed, open_checkout)
        self._commits = CloneCommits(here, self._diffs, self._observed, self._checkouts)
        # The changes on branches and in stashes, and the stamp that they are valid for. It is None until they are read.
        self._in_commits: list[UnmergedChange] = []
        self._in_commits_stamp: _CloneStamp | None = None

    # ---- what the last pass has found ----

    @property
    def has_lockable(self) -> bool:
        return self._observed.scope.has_lockable

    @property
    def unreadable(self) -> set[str]:
        """The git dirs of the checkouts that Git could not read when it was last asked."""
        return self._checkouts.unreadable

    def knows(self, here: Checkout) -> bool:
        """Return true if a checkout's lockable files were observed at the last pass."""
        return self.has_lockable and self.refs is not None and os.path.realpath(here.git_dir) in self.refs.heads

    def base_of(self, here: Checkout) -> BaseBranch | None:
        """Return the base of a checkout as it was last read."""
        start = self._checkouts.starts.get(os.path.realpath(here.git_dir))
        return start.base if start else None

    def has_only_merged_versions(self, root: str, path: str) -> bool:
        """See `CloneCheckouts.has_only_merged_versions`."""
        return self._checkouts.has_only_merged_versions(root, path)

    def has_moved(self) -> bool:
        """Return true if a ref has moved since the last pass."""
        return self._in_commits_stamp != self._stamp()

    def may_be_lockable(self, here: Checkout, paths: Collection[str]) -> set[str]:
        """Return the ``paths`` that are lockable in a checkout, by the base as it was last read."""
        in_checkout = partial(lockable_files.among, here)
        start = self._checkouts.starts.get(os.path.realpath(here.git_dir))
        if not start:
            return in_checkout(paths)
        return self._attributes.lockable(paths, start.base.commit, start.fork, in_checkout)

    def planned(self, here: Checkout, paths: Collection[str], at: float) -> list[UnmergedChange]:
        """Return the changes that an edit of ``paths`` would make. Call `observe` first. Raises: CheckoutError."""
        git_dir = os.path.realpath(here.git_dir)
        start = self._checkouts.starts.get(git_dir)
        if not (self.refs and start):
            return []
        made = self._made_versions(self.refs)
        builder = ChangeBuilder(self.here, made)
        place = self._checkouts.place(self.refs, Where.ANNOUNCED, self.refs.heads[git_dir], start)
        uncommitted = self._checkouts.changes_in(git_dir)
        planned = []
        with closing(self._objects):
            for path in paths:
                in_head = ChangeCandidate(start, made.compare.file_in(start.commit, path), place, is_lockable=True)
                planned.append(builder.announced(in_head, uncommitted, at))
        return planned

    # ---- a pass ----

    def observe(self, hints: Hints, scope: Scope) -> None:
        """Bring the ledger up to date. Raises: SynapseError, OSError; GitIsWriting, if a ref has moved meanwhile."""
        self._observed.scope = scope
        self._note_written_by_agents(hints.by_agents)
        with closing(self._objects):
            stamp = self._stamp()
            changes = self._find_changes(hints, stamp)
            gone = _paths(self.ledger.changes) - _paths(changes)
            if gone and not hints.is_thorough:
                # A save may not have been reported yet. So look at a file in every checkout before its change is gone.
                as_if_saved = dict.fromkeys(self._checkouts.opened_git_dirs, gone)
                changes = self._find_changes(hints._replace(saved=as_if_saved), stamp)
            # During a commit or a stash, a change may have been seen in neither its old nor its new place.
            if self._stamp() != stamp:
                raise GitIsWriting
        if changes != self.ledger.changes:
            self.ledger.changes = changes
            self._forget_gone_versions()
            self._forget_deleted_files()

    def take_merged(self) -> list[ReceivedFile]:
        """Return the files of which a version was found merged since the last call."""
        merged, self._merged = self._merged, []
        return merged

    def forget_checkouts(self) -> None:
        """Have the next pass ask Git about all files, since hints were lost."""
        self._checkouts.forget_all()

    def _stamp(self) -> _CloneStamp:
        here = self.here
        attributes_files = lockable_files.untracked_attributes_files(here.root, here.git_dir)
        return _CloneStamp(
            untracked_attributes=[files.stamp(path) for path in attributes_files],
            refs=refs.all_refs_stamp(here.common_dir),
            stash=refs.stash_stamp(here.common_dir),
            scope=self._observed.scope,
        )

    def _find_changes(self, hints: Hints, stamp: _CloneStamp) -> list[UnmergedChange]:
        reads_commits = hints.is_thorough or stamp != self._in_commits_stamp
        if reads_commits or not self.refs:
            self._in_commits_stamp = None
            self._in_commits = []
            self._checkouts.forget_changes()
            self.refs = self._read_refs()
        if not self.refs.mainlines.main:
            # Without a main branch, there is nothing that a change could be merged into.
            self._in_commits_stamp = stamp
            return []

        made = self._made_versions(self.refs)
        try:
            # Commits come first, since uncommitted versions build on theirs. Branches come last, since a branch has a
            # change only if the ledger knows its version.
            if reads_commits:
                self._commits.learn_versions(self.refs, made)
            self._checkouts.read(self.refs, made, hints, have_refs_moved=lambda: self._stamp() != stamp)
            if reads_commits:
                self._in_commits = self._commits.read_stashes_and_branches(self.refs, made)
                self._in_commits_stamp = stamp
        finally:
            self._merged += made.merged
        return self._in_commits + self._checkouts.changes()

    def _read_refs(self) -> CloneRefs:
        times = [made.at for by_version in self.ledger.made.values() for made in by_version.values()]
        clone_refs = CloneRefs(self.here, self._diffs, oldest=min(times, default=time.time()))
        self._versions.forget_outdated()
        self._attributes.forget_outdated()
        self._checkouts.follow_heads(clone_refs)
        return clone_refs

    def _made_versions(self, clone_refs: CloneRefs) -> MadeVersions:
        compare = FileComparer(clone_refs, self._objects, self._versions)
        return MadeVersions(self.ledger.made, clone_refs, compare)

    # ---- the ledger's upkeep ----

    def _note_written_by_agents(self, paths_by_git_dir: Mapping[str, Collection[str]]) -> None:
        for git_dir, paths in paths_by_git_dir.items():
            is_of_this_clone = os.path.realpath(refs.common_dir(git_dir)) == os.path.realpath(self.here.common_dir)
            if is_of_this_clone:
                self.ledger.written_by_agents.setdefault(git_dir, set()).update(paths)

    def _forget_gone_versions(self) -> None:
        if self.refs:
            self._made_versions(self.refs).drop_gone(self.ledger.changes)

    def _forget_deleted_files(self) -> None:
        """Forget that agents have written the files that no longer exist."""
        written_by_agents = self.ledger.written_by_agents
        for git_dir in list(written_by_agents):
            root = checkout.work_tree(git_dir, os.environ)
            for path in list(written_by_agents[git_dir]):
                is_on_disk = os.path.lexists(os_paths.full(root, path))
                may_be_stashed = path in self.ledger.made
                if not is_on_disk and not may_be_stashed:
                    written_by_agents[git_dir].remove(path)
            if not written_by_agents[git_dir]:
                del written_by_agents[git_dir]


def _paths(changes: Iterable[UnmergedChange]) -> set[str]:
    return {change.file.version.path for change in changes}
