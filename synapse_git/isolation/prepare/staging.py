"""Add files and directories to a worktree in which somebody may already be working.

Each file or directory appears completely or not at all, and never replaces an existing one. To achieve that, it is
first written to a staging directory, and then renamed into place. The staging directory is inside the worktree, since a
sandbox may allow writing nowhere else on that mount.
"""

import errno
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from synapse_git.base import file_system, files, repo_paths
from synapse_git.base.interruptions import uninterrupted
from synapse_git.isolation.files import mirror
from synapse_git.isolation.files.progress import Progress

NAME = ".synapse-git-staging"

# These files make Git, backup tools and the edit history skip the staging directory.
_MARKS = {".gitignore": b"*\n", "CACHEDIR.TAG": b"Signature: 8a477f597d28d172789f06886806bc55\n"}
_PATIENCE_S = 3600.0


@contextmanager
def opened(root: str, progress: Progress) -> Iterator[str]:
    """Lock the worktree, and yield an empty staging directory, which is removed afterwards.

    Leftovers of a killed run are removed first. Raises: OSError.
    """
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
    """Return true if the relative ``path`` can be created: nothing is there, and no parent is a file or symlink.

    A directory that contains only caches counts as free, since a test run may have left it.
    """
    for above in repo_paths.upwards(os.path.dirname(path)):
        if os.path.lexists(f"{root}/{above}") and not mirror.is_directory(f"{root}/{above}"):
            return False
    full = f"{root}/{path}"
    if mirror.is_directory(full):
        with suppress(OSError):
            return mirror.CACHES.issuperset(os.listdir(full))
    return not os.path.lexists(full)


def publish(staged: str, root: str, path: str) -> bool:
    """Move the relative ``path`` from the directory ``staged`` to ``root``, and return true on success.

    Return false if ``staged`` lacks the path, or if its place in ``root`` is taken. Raises: OSError.
    """
    source, target = f"{staged}/{path}", f"{root}/{path}"
    if not os.path.lexists(source) or not is_free(root, path):
        return False
    os.makedirs(os.path.dirname(target), exist_ok=True)
    if not mirror.is_directory(source):
        return file_system.rename_if_free(source, target)
    # The target holds only caches (see `is_free`). Move them into the new directory, which leaves the target empty.
    if mirror.is_directory(target):
        for cache in mirror.CACHES.intersection(os.listdir(target)):
            os.rename(f"{target}/{cache}", f"{source}/{cache}")
    # Renaming a directory fails unless the target is missing or empty, so nothing is overwritten.
    os.rename(source, target)
    return True


def _check_ours(top: str) -> None:
    """Raise OSError if the directory ``top`` contains anything that `opened` did not put there.

    `opened` deletes the directory afterwards, so it must not contain the user's files.
    """
    names = set(os.listdir(top)) if os.path.lexists(top) else set()
    if not names <= _MARKS.keys() and names != {*_MARKS, "files"}:
        raise OSError(errno.EEXIST, "this folder is needed for the copies. Move it away", top)
