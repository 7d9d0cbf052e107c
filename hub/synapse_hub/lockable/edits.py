"""Read the uncommitted changes of one checkout, without storing anything in its repository. Start at `Edits`.

First `Edits.ask_git` finds out which files may have changed. Then `Edits.read` hashes and compares some of them.
Paths are Git's. Methods may raise `CheckoutError` and `OSError`.
"""

import time
from collections.abc import Collection
from functools import partial
from itertools import batched
from typing import NamedTuple

from synapse_git.base import files, os_paths
from synapse_git.repo import git, left_markers, lockable_files, operations, refs, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable import attributes, hashing
from synapse_hub.lockable.attributes import Lookup
from synapse_hub.lockable.hashing import HashedFile

_RAW = ("--raw", "-z", "--no-abbrev", "--no-renames", "--ignore-submodules=all")
_LIST_UNTRACKED = ("ls-files", "-z", "--others", "--exclude-standard", "--")
_MAX_NAMED_PATHS = 50
_INDEX_TO_HEAD_S = 0.3


class GitIsWriting(Exception):
    """Git may be replacing the checkout's files. Until it has finished, they would look like somebody's edits."""


class UncommittedFile(NamedTuple):
    """A file that differs from HEAD since the Unix time ``at``.

    Attributes:
        is_on_disk: false if only the index has it like this.
        is_stored: the repository has its blob.
        may_be_text: false if it is large, or in Git LFS.
    """

    file: FileVersion
    at: float
    is_on_disk: bool = True
    is_stored: bool = True
    may_be_text: bool = True


class DiffSides(NamedTuple):
    """A file before and after a change."""

    old: FileVersion
    new: FileVersion


class _FileStates(NamedTuple):
    """One file in HEAD, in the index and on the disk. ``on_disk`` is None if Git knows that it is as in the index."""

    in_head: FileVersion
    in_index: FileVersion
    on_disk: HashedFile | None

    @property
    def is_staged(self) -> bool:
        return self.in_index.oid != self.in_head.oid

    def disk_has(self, file: FileVersion) -> bool:
        if not self.on_disk:
            return file.oid == self.in_index.oid
        # A file that was committed without its filter, such as Git LFS, is unchanged if it has the same bytes.
        return file.oid in (self.on_disk.raw_id, self.on_disk.file.oid)

    def unstaged(self) -> UncommittedFile | None:
        """Return the file on the disk, if it differs from both the index and HEAD."""
        on_disk = self.on_disk
        if not on_disk or self.disk_has(self.in_index) or self.disk_has(self.in_head):
            return None
        return UncommittedFile(
            on_disk.file, on_disk.at, is_stored=not on_disk.is_regular, may_be_text=on_disk.may_be_text
        )


class Edits:
    """Remembers what Git last said about a checkout, so that a save costs only a look at the saved file."""

    def __init__(self, here: Checkout) -> None:
        self.here = here
        self._lockable: Lookup = attributes.cached(partial(lockable_files.among, here))
        self._git_stamp: object = None
        # The files that differ from HEAD in the index.
        self._staged: dict[str, DiffSides] = {}
        # The index's entries for the files whose `stat` data differs from it.
        self._touched: dict[str, FileVersion] = {}
        self._hashed: dict[str, HashedFile] = {}

    def lockable(self, paths: Collection[str]) -> set[str]:
        """Return the ``paths`` that the checkout's own attributes make lockable."""
        return self._lockable(paths)

    def stamp(self) -> object:
        """Return a value that changes with HEAD, the index, and each file that `read` has found changed."""
        stamps = [files.stamp(os_paths.full(self.here.root, path)) for path in self._hashed]
        return self._stamp_of_git(), stamps

    def ask_git(self, saved: Collection[str] | None) -> None:
        """Find out which files may have changed. ``saved`` has the paths to check, and None stands for all.

        Raises: GitIsWriting.
        """
        before = self._stamp_of_git()
        repository = git.offline(self.here.root)
        has_git_changed = before != self._git_stamp
        # Until this call has succeeded, the next one must check all files.
        self._git_stamp = None
        # In a slow pull, the files differ from HEAD until the last has arrived.
        if operations.has_fresh_lock(self.here.git_dir):
            raise GitIsWriting
        if has_git_changed:
            self._staged = staged(repository)
        if has_git_changed or saved is None:
            self._check_all(repository)
        else:
            self._check_saved(repository, saved)
        if self._stamp_of_git() != before:
            raise GitIsWriting
        self._git_stamp = before

    def _check_all(self, repository: git.Access) -> None:
        self._forget_attributes()
        self._touched = _touched(repository)

    def _check_saved(self, repository: git.Access, saved: Collection[str]) -> None:
        if any(path.endswith(".gitattributes") for path in saved):
            self._forget_attributes()
        if len(saved) > _MAX_NAMED_PATHS:
            self._touched = _touched(repository)
        elif unknown := set(saved) - self._touched.keys():
            self._touched |= _touched(repository, *uncommitted.specs(unknown))

    def _forget_attributes(self) -> None:
        self._lockable = attributes.cached(partial(lockable_files.among, self.here))

    def read(self, select: Lookup, untracked: Collection[str], known_blobs: Collection[str]) -> list[UncommittedFile]:
        """List the changed files that ``select`` returns, among the tracked ones and ``untracked``.

        A file is listed twice if the disk and the index have different changes of it. ``known_blobs`` are those of the
        changes that were found before. Call `ask_git` first. Raises: GitIsWriting.
        """
        selected = select({*self._staged, *self._touched, *untracked})
        new_files = selected.intersection(untracked) - self._staged.keys() - self._touched.keys()
        to_hash = selected.intersection(self._touched) | self._untracked_among(new_files)
        self._hashed = hashing.rehash(self.here, to_hash, earlier=self._hashed)
        found = []
        for path in selected:
            states = self._states_of(path)
            if unstaged := states.unstaged():
                found.append(unstaged)
            if states.is_staged:
                if states.in_index.oid not in known_blobs:
                    self._wait_for_head()
                at = hashing.changed_at(self.here.root, path)
                found.append(UncommittedFile(states.in_index, at, is_on_disk=states.disk_has(states.in_index)))
        if self._stamp_of_git() != self._git_stamp:
            raise GitIsWriting
        return found

    def _states_of(self, path: str) -> _FileStates:
        on_disk = self._hashed.get(path)
        if sides := self._staged.get(path):
            return _FileStates(in_head=sides.old, in_index=sides.new, on_disk=on_disk)
        # An untracked file is missing in both HEAD and the index.
        entry = self._touched.get(path, FileVersion(path))
        return _FileStates(in_head=entry, in_index=entry, on_disk=on_disk)

    def _wait_for_head(self) -> None:
        """Give a running `git switch` the time to move HEAD, so that the stamp shows it.

        It writes the files, then the index, then HEAD, and holds no lock between the last two steps. Meanwhile, the
        other branch's files look like staged changes.
        """
        age_s = time.time() - files.written_at(f"{self.here.git_dir}/index")
        if 0 <= age_s < _INDEX_TO_HEAD_S:
            time.sleep(_INDEX_TO_HEAD_S - age_s)

    def _stamp_of_git(self) -> object:
        git_dir = self.here.git_dir
        return refs.head(git_dir), files.stamp(f"{git_dir}/index"), operations.has_fresh_lock(git_dir)

    def _untracked_among(self, paths: set[str]) -> set[str]:
        """Return the ``paths`` that exist, and are neither tracked nor ignored."""
        if not paths:
            return set()
        listed = uncommitted.ask(self.here.root, [*_LIST_UNTRACKED, *uncommitted.specs(paths)])
        return paths.intersection(git.fields(listed))


def staged(repository: git.Access, since: str = "HEAD") -> dict[str, DiffSides]:
    """Return each file in which the index differs from a commit: as the commit has it, and as the index has it."""
    return _differences(repository, "diff-index", "--cached", "--ita-invisible-in-index", since, "--")


def merged_by_git(here: Checkout, index: git.Access, paths: set[str]) -> set[str]:
    """Return the ``paths`` that an unfinished merge, rebase or cherry-pick has staged without a conflict."""
    if not paths or not (operations.merged_heads(here.git_dir) or operations.picked_commit(here.git_dir)):
        return set()
    # Somebody may have edited a file since. Only Git 2.38 and later keep their own result to compare with.
    result = refs.pseudo_ref(here.git_dir, "AUTO_MERGE")
    return paths.difference(left_markers.conflicts(here.root), staged(index, since=result) if result else ())


def _touched(repository: git.Access, *pathspecs: str) -> dict[str, FileVersion]:
    """Return the index's entries for the files whose `stat` data differs from it."""
    return {path: sides.old for path, sides in _differences(repository, "diff-files", "--", *pathspecs).items()}


def _differences(repository: git.Access, verb: str, *arguments: str) -> dict[str, DiffSides]:
    """Return the old and the new side of each file in a diff. A file with a conflict is left out."""
    found, conflicts = {}, set()
    output = git.start(repository, verb, *_RAW, *arguments).result()
    for facts, path in batched(git.fields(output), 2, strict=True):
        old_mode, mode, old_id, new_id, letter = facts.removeprefix(":").split()
        old = FileVersion(path) if letter == "A" else FileVersion(path, old_mode, old_id)
        new = FileVersion(path) if letter == "D" else FileVersion(path, mode, new_id)
        found[path] = DiffSides(old, new)
        if letter == "U":
            conflicts.add(path)
    return {path: sides for path, sides in found.items() if path not in conflicts}
