"""Remove the ref locks that a landing's Git has left because it was killed, and no others.

Git's locks do not name their owner. So a landing records which move it makes, and a lock must match that record.
With reftable, nothing ties a lock to a move, and it stays.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from synapse_git.base import files
from synapse_git.base.constants import LANDING_TRANSACTION
from synapse_git.base.errors import CheckoutError
from synapse_git.base.versioned_files import Format
from synapse_git.repo import checkout

PATIENCE_S = 10.0

_POLL_S = 0.1
_FORMAT = Format(version=1, max_bytes=1 << 16)
_MAX_REF_BYTES = 4096


@contextmanager
def recorded(root: str, ref: str, new: str) -> Iterator[None]:
    """Record that Git moves ``ref`` to ``new`` during the block. Raises: CheckoutError, OSError."""
    if not remove_abandoned(root, PATIENCE_S):  # a new record would make those locks permanent
        raise CheckoutError("the branch is locked, and another Git command is still running")
    _FORMAT.write(f"{checkout.at(root)}/{LANDING_TRANSACTION}", {"ref": ref, "new": new}, sync=False)
    try:
        yield
    finally:
        with suppress(OSError):  # the next command tries again
            remove_abandoned(root)  # Git alone may have been killed


def remove_abandoned(root: str, patience_s: float = 0.0) -> bool:
    """Remove the recorded move's locks and its record. The caller has the landing lock.

    Returns False if a running Git may still hold them after ``patience_s``. Raises: CheckoutError, OSError.
    """
    deadline = time.monotonic() + patience_s
    while not _try_to_remove(root):
        if time.monotonic() >= deadline:
            return False
        time.sleep(_POLL_S)
    return True


def _try_to_remove(root: str) -> bool:
    git_dir = checkout.at(root)
    record = f"{git_dir}/{LANDING_TRANSACTION}"
    match _FORMAT.read(record):
        case {"ref": str(ref), "new": str(new)} if ref.startswith("refs/heads/") and ".." not in ref:
            for lock in _matching_locks(git_dir, ref, new, files.written_at(record)):
                from synapse_git.repo import git_locks  # loads psutil

                # Somebody's `git pull` may make the very same move. The record stays for a later attempt.
                if git_locks.may_be_held(lock, checkout.shared(git_dir), root):
                    return False
                files.remove(lock)
    files.remove(record)
    return True


def _matching_locks(git_dir: str, ref: str, new: str, began_at: float) -> list[str]:
    """Git locks HEAD, then writes the new commit into the branch's lock, renames that, and unlocks HEAD."""
    branch = f"{checkout.shared(git_dir)}/{ref}"
    has_moved = _names_commit(branch, new)
    written = branch if has_moved else f"{branch}.lock"
    written_at = files.written_at(written)
    if written_at < began_at or not _names_commit(written, new):
        return []
    locks = []
    if began_at <= files.written_at(f"{git_dir}/HEAD.lock") <= written_at:
        locks.append(f"{git_dir}/HEAD.lock")
    if not has_moved:
        locks.append(written)  # last, since it is the evidence for both
    return locks


def _names_commit(path: str, commit: str) -> bool:
    try:
        return os.fsdecode(files.read(path, _MAX_REF_BYTES)).strip() == commit
    except OSError:
        return False
