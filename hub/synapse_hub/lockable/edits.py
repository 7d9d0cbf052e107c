"""Read the uncommitted changes of one checkout, without storing anything in its repository. Start at `Edits.read`.

Paths are Git's. Methods may raise `CheckoutError` and `OSError`.
"""

import os
import stat
import time
from collections.abc import Collection, Iterable
from functools import partial
from itertools import batched
from typing import NamedTuple

from synapse_git.base import digests, files, os_paths
from synapse_git.repo import (
    blob_patches,
    clean_filters,
    git,
    git_objects,
    left_markers,
    lfs,
    lockable_files,
    operations,
    refs,
    uncommitted,
)
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable import attributes
from synapse_hub.lockable.attributes import Lookup

_RAW = ("--raw", "-z", "--no-abbrev", "--no-renames", "--ignore-submodules=all")
_LIST_UNTRACKED = ("ls-files", "-z", "--others", "--exclude-standard", "--")
_MAX_NAMED_PATHS = 50
_CHUNK_BYTES = 1 << 20
# `git switch` writes the files, then the index, then HEAD, and holds no lock between the last two steps.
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


class _Hashed(NamedTuple):
    """A file on the disk: as Git would stage it, and the id of its bytes without any filter."""

    stamp: files.Stamp
    saved: UncommittedFile
    raw_id: str


class Edits:
    """Remembers what Git last said about a checkout, so that a save costs only a look at the saved file."""

    def __init__(self, here: Checkout) -> None:
        self.here = here
        self.lockable: Lookup = attributes.cached(partial(lockable_files.among, here))
        self._git_stamp: object = None
        # The files that differ from HEAD in the index: as HEAD has them, and as the index has them.
        self._staged: dict[str, tuple[FileVersion, FileVersion]] = {}
        # The index's entries for the files whose `stat` data differs from it.
        self._touched: dict[str, FileVersion] = {}
        self._hashed: dict[str, _Hashed] = {}

    def stamp(self) -> object:
        """Return a value that changes with HEAD, the index, and each file that `read` has found changed."""
        stamps = [files.stamp(os_paths.full(self.here.root, path)) for path in self._hashed]
        return self._stamp_of_git(), stamps

    def ask_git(self, saved: Collection[str] | None) -> None:
        """Find out which files may have changed. ``saved`` has the paths to check, and None stands for all.

        Raises: GitIsWriting.
        """
        before, repository = self._stamp_of_git(), git.offline(self.here.root)
        has_git_changed = before != self._git_stamp
        # Until this call has succeeded, the next one must check all files.
        self._git_stamp = None
        # In a slow pull, the files differ from HEAD until the last has arrived.
        if operations.has_fresh_lock(self.here.git_dir):
            raise GitIsWriting
        if has_git_changed:
            self._staged = staged(repository)
        if has_git_changed or saved is None or any(path.endswith(".gitattributes") for path in saved):
            self.lockable = attributes.cached(partial(lockable_files.among, self.here))
        if has_git_changed or saved is None or len(saved) > _MAX_NAMED_PATHS:
            self._touched = {path: entry for path, (entry, _) in _differences(repository, "diff-files", "--").items()}
        elif unknown := set(saved) - self._touched.keys():
            found = _differences(repository, "diff-files", "--", *uncommitted.specs(unknown))
            self._touched |= {path: entry for path, (entry, _) in found.items()}
        if self._stamp_of_git() != before:
            raise GitIsWriting
        self._git_stamp = before

    def read(self, is_followed: Lookup, untracked: Collection[str], known: Collection[str]) -> list[UncommittedFile]:
        """List the changed files that ``is_followed`` selects, among the tracked ones and ``untracked``.

        ``known`` are the blobs of the changes that were found before. Raises: GitIsWriting.
        """
        followed = is_followed({*self._staged, *self._touched, *untracked})
        new_files = followed.intersection(untracked) - self._staged.keys() - self._touched.keys()
        on_disk = followed.intersection(self._touched) | self._untracked_among(new_files)
        self._hash(on_disk)
        found = []
        for path in followed:
            in_index = self._touched.get(path, FileVersion(path))
            in_head, in_index = self._staged.get(path, (in_index, in_index))
            hashed = self._hashed.get(path)
            # A file that was committed without its filter, such as Git LFS, is unchanged if it has the same bytes.
            ids_on_disk = (hashed.raw_id, hashed.saved.file.oid) if hashed else (in_index.oid,)
            if hashed and in_index.oid not in ids_on_disk and in_head.oid not in ids_on_disk:
                found.append(hashed.saved)
            if in_index.oid != in_head.oid:
                if in_index.oid not in known:
                    self._wait_for_head()
                found.append(UncommittedFile(in_index, self._changed_at(path), in_index.oid in ids_on_disk))
        if self._stamp_of_git() != self._git_stamp:
            raise GitIsWriting
        return found

    def _wait_for_head(self) -> None:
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

    def _hash(self, paths: Iterable[str]) -> None:
        """Bring `_hashed` up to date for ``paths``, and drop all others."""
        root, head = self.here.root, refs.head(self.here.git_dir)
        stamps = {path: files.stamp(os_paths.full(root, path)) for path in paths}
        kept = {path: hashed for path, hashed in self._hashed.items() if stamps.get(path) == hashed.stamp}
        new = [path for path in stamps if path not in kept]
        in_lfs = set(clean_filters.by_filter(root, new).get("lfs", ()))
        hashed = {path: self._hash_bytes(path, stamps[path], head, is_in_lfs=path in in_lfs) for path in new}
        to_filter = [path for path in new if path not in in_lfs and hashed[path].saved.file.mode.startswith("100")]
        for path, blob in zip(to_filter, blob_patches.ids(root, to_filter), strict=True):
            saved = hashed[path].saved
            hashed[path] = hashed[path]._replace(saved=saved._replace(file=saved.file._replace(oid=blob)))
        self._hashed = kept | hashed

    def _hash_bytes(self, path: str, stamp: files.Stamp, head: str, *, is_in_lfs: bool) -> _Hashed:
        """Hash a file without Git's filters. For Git LFS, compute the pointer, since its filter would copy the file."""
        full = os_paths.full(self.here.root, path)
        status, at = files.stat_or_none(full, follow_symlinks=False), self._changed_at(path)
        if status and stat.S_ISLNK(status.st_mode):
            blob = git_objects.object_id("blob", os.fsencode(os.readlink(full)), like=head)
            return _Hashed(stamp, UncommittedFile(FileVersion(path, "120000", blob), at), blob)
        if not status or not stat.S_ISREG(status.st_mode):
            return _Hashed(stamp, UncommittedFile(FileVersion(path), at), "")

        size = status.st_size
        raw, content = digests.stream(git_objects.algorithm_of(head), b"blob %d\0" % size), digests.stream("sha256")
        with files.open_file(full) as opened:
            is_pointer = lfs.is_pointer(opened.peek(_CHUNK_BYTES))
            while chunk := opened.read(_CHUNK_BYTES):
                raw.update(chunk)
                content.update(chunk if is_in_lfs else b"")
        blob = raw.hexdigest()
        if is_in_lfs and size and not is_pointer:
            blob = git_objects.object_id("blob", lfs.pointer(content.hexdigest(), size), like=head)
        file = FileVersion(path, "100755" if status.st_mode & stat.S_IXUSR else "100644", blob)
        may_be_text = not is_in_lfs and size <= blob_patches.MAX_TEXT_BYTES
        return _Hashed(stamp, UncommittedFile(file, at, is_stored=False, may_be_text=may_be_text), raw.hexdigest())

    def _changed_at(self, path: str) -> float:
        """Return when a file was saved. A copy may keep the modification time of its original, so use ``ctime``."""
        full = os_paths.full(self.here.root, path)
        status = files.stat_or_none(full, follow_symlinks=False)
        return status.st_ctime if status else uncommitted.directory_changed_at(os.fsencode(full))


def staged(repository: git.Access, since: str = "HEAD") -> dict[str, tuple[FileVersion, FileVersion]]:
    """Return each file in which the index differs from a commit: as the commit has it, and as the index has it."""
    return _differences(repository, "diff-index", "--cached", "--ita-invisible-in-index", since, "--")


def merged_by_git(here: Checkout, index: git.Access, paths: set[str]) -> set[str]:
    """Return the ``paths`` that an unfinished merge, rebase or cherry-pick has staged without a conflict."""
    if not paths or not (operations.merged_heads(here.git_dir) or operations.picked_commit(here.git_dir)):
        return set()
    # Somebody may have edited a file since. Only Git 2.38 and later keep their own result to compare with.
    result = refs.pseudo_ref(here.git_dir, "AUTO_MERGE")
    return paths.difference(left_markers.conflicts(here.root), staged(index, since=result) if result else ())


def _differences(repository: git.Access, verb: str, *arguments: str) -> dict[str, tuple[FileVersion, FileVersion]]:
    """Return the old and the new side of each file in a diff. A file with a conflict is left out."""
    found, conflicts = {}, set()
    for facts, path in batched(git.fields(git.start(repository, verb, *_RAW, *arguments).result()), 2, strict=True):
        old_mode, mode, old_id, new_id, letter = facts.removeprefix(":").split()
        old = FileVersion(path) if letter == "A" else FileVersion(path, old_mode, old_id)
        found[path] = old, FileVersion(path) if letter == "D" else FileVersion(path, mode, new_id)
        if letter == "U":
            conflicts.add(path)
    return {path: sides for path, sides in found.items() if path not in conflicts}
