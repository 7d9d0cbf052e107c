"""Find the uncommitted changes in all checkouts of one clone. Start at `CloneCheckouts.read`.

A checkout is read again only if it may have changed. One that cannot be read keeps its last changes, since what we
cannot see is not gone. Checkouts are identified by the real path of their git dir. Other paths are Git's.
"""

import logging
import os
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base.errors import SynapseError
from synapse_git.repo import checkout, operations, temporary_worktrees
from synapse_git.repo.blob_patches import SavedFile
from synapse_git.repo.checkout import Checkout
from synapse_hub.lockable.branches import CloneRefs, RefTip
from synapse_hub.lockable.candidates import ChangeBuilder, ChangeCandidate
from synapse_hub.lockable.changes import ClonePlace, UnmergedChange, Where
from synapse_hub.lockable.edits import Edits, GitIsWriting, UncommittedFile
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.ledger import CloneLedger
from synapse_hub.lockable.making import MadeVersions
from synapse_hub.lockable.saves import Save
from synapse_hub.lockable.scope import ObservedFiles
from synapse_hub.lockable.unmerged_commits import BasedCommit

log = logging.getLogger("synapse_hub")


class _CachedChanges(NamedTuple):
    """A checkout's ``changes``, and the `Edits.stamp` that they are valid for. Without one, it must be read again."""

    changes: list[UnmergedChange]
    stamp: object = None


class _ReadAttempt(NamedTuple):
    """A successful attempt has the changed ``files`` and a ``stamp``. A failed one has the ``kept`` changes."""

    files: Sequence[UncommittedFile] = ()
    stamp: object = None
    kept: Sequence[UnmergedChange] = ()

    @property
    def is_successful(self) -> bool:
        return self.stamp is not None


class CloneCheckouts:
    """The checkouts of the clone of ``here``. ``open_checkout`` takes a root.

    Attributes:
        starts: the HEAD of each checkout that is observed. Other threads read this, so it is never changed in place.
        unreadable: the checkouts that Git could not read when it was last asked.
    """

    def __init__(
        self, here: Checkout, ledger: CloneLedger, observed: ObservedFiles, open_checkout: Callable[[str], Checkout]
    ) -> None:
        self.starts: dict[str, BasedCommit] = {}
        self.unreadable = set[str]()
        self._here = here
        self._ledger = ledger
        self._observed = observed
        self._open_checkout = open_checkout
        self._edits: dict[str, Edits] = {}
        self._cached: dict[str, _CachedChanges] = {}
        self._merged_paths: dict[str, set[str]] = {}

    @property
    def opened_git_dirs(self) -> Collection[str]:
        return self._edits.keys()

    def changes(self) -> list[UnmergedChange]:
        """Return what `read` has found in all checkouts."""
        return [*cached.changes for cached in self._cached.values()]

    def changes_in(self, git_dir: str) -> list[UnmergedChange]:
        """Return the uncommitted changes that a checkout had when it was last read."""
        if git_dir in self._cached:
            return self._cached[git_dir].changes
        return [one for one in self._ledger.changes if one.place.git_dir == git_dir and not one.place.is_committed]

    def has_only_merged_versions(self, root: str, path: str) -> bool:
        """Return true if a file differs from HEAD, but the base has had its change, as after ``git reset --soft``."""
        with_path = [edits for git_dir, edits in self._edits.items() if path in self._merged_paths.get(git_dir, ())]
        return any(edits.here.root == os.path.realpath(root) for edits in with_path)

    def place(self, clone_refs: CloneRefs, where: Where, tip: RefTip, start: BasedCommit) -> ClonePlace:
        """Describe a place. It is assigned to the checkout that has ``tip``, or else to ``here``."""
        edits = self._edits.get(tip.git_dir)
        here = edits.here if edits and os.path.isdir(edits.here.root) else self._here
        return ClonePlace(
            where=where,
            repository=os.path.realpath(here.outer.common_dir),
            root=os.path.realpath(here.root),
            worktree=here.tree(create=True),
            prefix=here.prefix,
            git_dir=tip.git_dir,
            branch=clone_refs.mainlines.name_of(tip.ref),
            commit=start.commit,
            base=start.base,
        )

    def forget_changes(self) -> None:
        """Have `read` work out each checkout's changes again."""
        self._cached = {}

    def forget_all(self) -> None:
        """Have `read` also ask Git about all files."""
        self._edits = {}
        self._cached = {}

    def follow_heads(self, clone_refs: CloneRefs) -> None:
        """Bring `starts` up to date, and forget the checkouts that are no longer observed."""
        self.starts = _starts_of_heads(clone_refs)
        self.unreadable = self.unreadable & self.starts.keys()
        self._edits = {git_dir: edits for git_dir, edits in self._edits.items() if git_dir in self.starts}

    def read(
        self, clone_refs: CloneRefs, made: MadeVersions, hints: Hints, have_refs_moved: Callable[[], bool]
    ) -> None:
        """Bring `changes` up to date, and add new versions to the ledger. Raises: SynapseError, OSError.

        ``have_refs_moved`` tells whether ``clone_refs`` is out of date. If so, a checkout keeps its last changes.
        """
        for git_dir in clone_refs.heads:
            if git_dir in self.starts:
                self._read_one(git_dir, clone_refs, made, hints, have_refs_moved)

    def _read_one(
        self, git_dir: str, clone_refs: CloneRefs, made: MadeVersions, hints: Hints, have_refs_moved: Callable[[], bool]
    ) -> None:
        root = os.path.realpath(checkout.work_tree(git_dir, os.environ))
        last = self.changes_in(git_dir)
        # `work_tree` falls back to the git dir.
        is_folder_missing = root == git_dir
        if is_folder_missing:
            self._cached[git_dir] = _CachedChanges([*map(unseen, last)])
            return
        if git_dir not in self._edits or self._edits[git_dir].here.root != root:
            self._edits[git_dir] = Edits(self._open_checkout(root))
        if self._is_up_to_date(git_dir, hints):
            return

        # Drop the stamp, so that the next pass tries again if an error is raised below.
        self._cached[git_dir] = _CachedChanges(last)
        attempt = self._try_to_read(git_dir, root, hints, last)
        # The ledger must not learn a file against old refs. After a switch, a save would seem to build on the wrong
        # commit. After a fetch, a copy of a colleague's version would seem to be made here.
        if attempt.is_successful and have_refs_moved():
            attempt = _ReadAttempt(kept=last)
        if attempt.is_successful:
            self._merged_paths.pop(git_dir, None)
        being_committed = [UncommittedFile(file, time.time()) for file in hints.committing.get(git_dir, ())]
        changes = self._changes_of([*attempt.files, *being_committed], git_dir, clone_refs, made)
        without_duplicates = list(dict.fromkeys([*changes, *attempt.kept]))
        self._cached[git_dir] = _CachedChanges(without_duplicates, attempt.stamp)

    def _is_up_to_date(self, git_dir: str, hints: Hints) -> bool:
        is_unchanged = git_dir in self._cached and self._cached[git_dir].stamp == self._edits[git_dir].stamp()
        return is_unchanged and not hints.saved.get(git_dir) and git_dir not in hints.committing

    def _try_to_read(self, git_dir: str, root: str, hints: Hints, last: Sequence[UnmergedChange]) -> _ReadAttempt:
        edits = self._edits[git_dir]
        known_blobs = {change.file.oid for change in last} | {file.oid for file in hints.committing.get(git_dir, ())}
        try:
            edits.ask_git(None if hints.is_thorough else hints.saved.get(git_dir, ()))
            untracked = self._observed.untracked(git_dir)
            files = edits.read(lambda paths: set(self._select(git_dir, paths)), untracked, known_blobs)
            stamp = edits.stamp()
        except GitIsWriting:
            return _ReadAttempt(kept=last)
        except (SynapseError, OSError) as error:
            if git_dir not in self.unreadable:
                log.warning("the lockable files of %s stay as they are: %s", root, error)
            self.unreadable.add(git_dir)
            return _ReadAttempt(kept=[*map(unseen, last)])
        self.unreadable.discard(git_dir)
        return _ReadAttempt(files, stamp)

    def _select(self, git_dir: str, paths: Collection[str]) -> dict[str, bool]:
        """Map those ``paths`` that are observed in a checkout to whether they are lockable."""
        return self._observed.select(self.starts[git_dir], paths, in_checkout=self._edits[git_dir].lockable)

    def _changes_of(
        self, files: Sequence[UncommittedFile], git_dir: str, clone_refs: CloneRefs, made: MadeVersions
    ) -> list[UnmergedChange]:
        """Add the versions of a checkout's changed ``files`` to the ledger, and return their changes."""
        observed = self._select(git_dir, {one.file.path for one in files})
        files = [one for one in files if one.file.path in observed]
        if not files:
            return []
        head, start = clone_refs.heads[git_dir], self.starts[git_dir]
        on_disk = self.place(clone_refs, Where.CHECKOUT, head, start)
        in_index = self.place(clone_refs, Where.ASIDE, head, start)
        follows = (start.commit, *operations.merged_heads(git_dir))
        saves = [Save(start, one.file, follows, one.at) for one in files]
        candidates = []
        for one in files:
            place = on_disk if one.is_on_disk else in_index
            candidates.append(ChangeCandidate(start, one.file, place, observed[one.file.path], follows))
        with made.compare.reading_from_disk(_unstored_blobs(on_disk.root, files)):
            made.learn([save for save in saves if self._observed.counts(save)])
            builder = ChangeBuilder(self._here, made)
            changes = builder.changes(candidates)
            changed = {change.file.version.path for change in changes}
            unchanged = [candidate for candidate in candidates if candidate.file.path not in changed]
            self._merged_paths[git_dir] = builder.merged_paths(unchanged)
            return changes


def unseen(change: UnmergedChange) -> UnmergedChange:
    """Mark a change of a place that cannot be read now."""
    return change if change.place.is_unseen else replace(change, place=replace(change.place, is_unseen=True))


def _starts_of_heads(clone_refs: CloneRefs) -> dict[str, BasedCommit]:
    """Find the base of each checkout's HEAD. A checkout that has none, or is temporary, is left out."""
    if not clone_refs.mainlines.main:
        return {}
    starts = {}
    for git_dir, head in clone_refs.heads.items():
        if temporary_worktrees.is_marked(git_dir) or not head.commit:
            continue
        if start := clone_refs.start(head.ref, head.commit):
            starts[git_dir] = start
    return starts


def _unstored_blobs(root: str, files: Sequence[UncommittedFile]) -> Mapping[str, SavedFile | None]:
    """Map each blob that the repository lacks to the file that has its text, or to None if it is not text."""
    unstored = [one for one in files if not one.is_stored]
    return {one.file.oid: SavedFile(root, one.file.path) if one.may_be_text else None for one in unstored}
