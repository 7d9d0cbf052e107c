"""Compute the blob ids that Git would give to files on the disk, without storing them. Start at `rehash`.

Paths are Git's. Functions may raise `CheckoutError` and `OSError`.
"""

import os
import stat
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from synapse_git.base import digests, files, os_paths
from synapse_git.repo import blob_patches, clean_filters, git_objects, lfs, refs, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.file_versions import FileVersion

_CHUNK_BYTES = 1 << 20


class HashedFile(NamedTuple):
    """A path on the disk, which was changed ``at`` a Unix time. This is valid while it has the same ``stamp``.

    Attributes:
        file: as Git would stage it.
        raw_id: the blob id of its bytes without any filter.
        is_regular: false for a symlink, and if there is no file.
        may_be_text: false if it is large, or in Git LFS.
    """

    stamp: files.Stamp
    at: float
    file: FileVersion
    raw_id: str
    is_regular: bool = False
    may_be_text: bool = True


class _BlobIds(NamedTuple):
    """The blob ids of a file's bytes, and of what Git LFS would stage for them. Outside Git LFS, both are the same."""

    raw: str
    staged: str


def rehash(here: Checkout, paths: Iterable[str], earlier: Mapping[str, HashedFile]) -> dict[str, HashedFile]:
    """Hash ``paths``. Reuse the ``earlier`` result for each file that has not changed since."""
    root, head = here.root, refs.head(here.git_dir)
    stamps = {path: files.stamp(os_paths.full(root, path)) for path in paths}
    kept = {path: hashed for path, hashed in earlier.items() if stamps.get(path) == hashed.stamp}
    new = [path for path in stamps if path not in kept]
    in_lfs = set(clean_filters.by_filter(root, new).get("lfs", ()))
    hashed = {path: _hash_without_git(root, path, stamps[path], head, is_in_lfs=path in in_lfs) for path in new}

    # Only Git can apply the other filters, and convert line endings.
    to_filter = [path for path in new if path not in in_lfs and hashed[path].is_regular]
    for path, blob in zip(to_filter, blob_patches.ids(root, to_filter), strict=True):
        filtered = FileVersion(path, hashed[path].file.mode, blob)
        hashed[path] = hashed[path]._replace(file=filtered)
    return kept | hashed


def changed_at(root: str, path: str) -> float:
    """Return when a file was saved. A copy may keep the modification time of its original, so use ``ctime``."""
    full = os_paths.full(root, path)
    status = files.stat_or_none(full, follow_symlinks=False)
    return status.st_ctime if status else uncommitted.directory_changed_at(os.fsencode(full))


def _hash_without_git(root: str, path: str, stamp: files.Stamp, head: str, *, is_in_lfs: bool) -> HashedFile:
    """Hash whatever is at ``path``, with the hash algorithm of the commit id ``head``."""
    full = os_paths.full(root, path)
    status = files.stat_or_none(full, follow_symlinks=False)
    at = changed_at(root, path)
    if status and stat.S_ISLNK(status.st_mode):
        blob = git_objects.object_id("blob", os.fsencode(os.readlink(full)), like=head)
        return HashedFile(stamp, at, FileVersion(path, "120000", blob), raw_id=blob)
    if not status or not stat.S_ISREG(status.st_mode):
        return HashedFile(stamp, at, FileVersion(path), raw_id="")

    ids = _blob_ids(full, status.st_size, head, is_in_lfs=is_in_lfs)
    mode = "100755" if status.st_mode & stat.S_IXUSR else "100644"
    may_be_text = not is_in_lfs and status.st_size <= blob_patches.MAX_TEXT_BYTES
    return HashedFile(stamp, at, FileVersion(path, mode, ids.staged), ids.raw, is_regular=True, may_be_text=may_be_text)


def _blob_ids(full: str, size: int, head: str, *, is_in_lfs: bool) -> _BlobIds:
    """Read a regular file once. For Git LFS, compute the pointer here, since its filter would copy the file."""
    as_blob = digests.stream(git_objects.algorithm_of(head), b"blob %d\0" % size)
    for_pointer = digests.stream("sha256")
    with files.open_file(full) as opened:
        is_pointer = lfs.is_pointer(opened.peek(_CHUNK_BYTES))
        while chunk := opened.read(_CHUNK_BYTES):
            as_blob.update(chunk)
            if is_in_lfs:
                for_pointer.update(chunk)
    raw_id = as_blob.hexdigest()
    # Git LFS stages an empty file, and a pointer, as they are.
    if not is_in_lfs or not size or is_pointer:
        return _BlobIds(raw=raw_id, staged=raw_id)
    pointer = lfs.pointer(for_pointer.hexdigest(), size)
    return _BlobIds(raw=raw_id, staged=git_objects.object_id("blob", pointer, like=head))
