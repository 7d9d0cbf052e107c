"""Add files and directories to a worktree in which somebody works: each whole or not at all, and never over another.

They are written in a directory of the worktree first, since a sandbox may allow no other place on that mount.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from synapse_git.base import file_system, files, repo_paths
from synapse_git.base.interruptions import uninterrupted
from synapse_git.isolation.files import mirror
from synapse_git.isolation.files.progress import Progress

NAME = ".synapse-git-staging"

# By these, Git, backup tools and the edit history pass over the directory.
_MARKS = {".gitignore": b"*\n", "CACHEDIR.TAG": b"Signature: 8a477f597d28d172789f06886806bc55\n"}
_PATIENCE_S = 3600.0


@contextmanager
def opened(root: str, progress: Progress) -> Iterator[str]:
    """An empty directory to write in. What a killed run has left is removed. Raises: OSError."""
    top = f"{root}/{NAME}"
    descriptor = os.open(root, os.O_RDONLY)
    try:
        if not files.lock(descriptor):
            progress("Waiting for another prepare in this worktree…")
            if not files.lock(descriptor, _PATIENCE_S):
                raise OSError(errno.EBUSY, "another prepare has not finished", root)
        _check_ours(top)
        mirror.make_directory(top)
        try:
            for name, content in _MARKS.items():
                mirror.put_file(f"{top}/{name}", content, 0o644)
            mirror.make_empty(f"{top}/files")
            yield f"{top}/files"
        finally:
            with uninterrupted():
                mirror.remove(f"{top}/files")
                mirror.remove(top)
    finally:
        os.close(descriptor)


def is_free(root: str, path: str) -> bool:
    """Is nothing at the relative ``path`` or in its way? A test run may have left a directory with only caches."""
    for above in repo_paths.upwards(os.path.dirname(path)):
        if os.path.lexists(f"{root}/{above}") and not mirror.is_directory(f"{root}/{above}"):
            return False
    full = f"{root}/{path}"
    if mirror.is_directory(full):
        with suppress(OSError):
            return mirror.CACHES.issuperset(os.listdir(full))
    return not os.path.lexists(full)


def publish(staged: str, root: str, path: str) -> bool:
    """Move ``path`` from below ``staged`` to below ``root``. False if it is missing, or its place is taken.

    Raises: OSError.
    """
    source, target = f"{staged}/{path}", f"{root}/{path}"
    if not os.path.lexists(source) or not is_free(root, path):
        return False
    os.makedirs(os.path.dirname(target), exist_ok=True)
    if not mirror.is_directory(source):
        return file_system.rename_if_free(source, target)
    if mirror.is_directory(target):
        for cache in mirror.CACHES.intersection(os.listdir(target)):
            os.rename(f"{target}/{cache}", f"{source}/{cache}")
    os.rename(source, target)  # it fails unless the target is missing or empty
    return True


def _check_ours(top: str) -> None:
    """Raise OSError if ``top`` has anything but what `opened` puts there, since it is deleted afterwards."""
    names = set(os.listdir(top)) if os.path.lexists(top) else set()
    if not names <= _MARKS.keys() and names != {*_MARKS, "files"}:
        raise OSError(errno.EEXIST, "this folder is needed for the copies. Move it away", top)
