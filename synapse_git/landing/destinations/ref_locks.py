"""Remove the ref locks that Git has left behind because it was killed during a landing.

A leftover file such as ``refs/heads/main.lock`` blocks every later update of the branch. But a lock file does not name
its owner, and the locks of other Git commands must stay. So a landing first records which ref it moves to which commit,
and a lock is removed only if it matches that record.

In a repository that uses reftable, nothing shows which update a lock belongs to, so the lock is never removed.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from synapse_git.base import files, polling
from synapse_git.base.constants import LANDING_TRANSACTION
from synapse_git.base.errors import CheckoutError
from synapse_git.base.versioned_files import Format
from synapse_git.repo import checkout
lazy from synapse_git.repo import git_locks

PATIENCE_S = 10.0

_POLL_S = 0.1
_FORMAT = Format(version=1, max_bytes=1 << 16)
_MAX_REF_BYTES = 4096


@contextmanager
def recorded(root: str, ref: str, new: str) -> Iterator[None]:
    """Record that Git moves ``ref`` to the commit ``new`` during the block. Raises: CheckoutError, OSError."""
    # Clean up after the previous landing first. Once its record is overwritten, its locks could never be removed.
    if not remove_abandoned(root, PATIENCE_S):
        raise CheckoutError("the branch is locked, and another Git command is still running")
    _FORMAT.write(f"{checkout.at(root)}/{LANDING_TRANSACTION}", {"ref": ref, "new": new}, sync=False)
    try:
        yield
    finally:
        # Git may have been killed while this process lived on. If the cleanup fails, the next command tries again.
        with suppress(OSError):
            remove_abandoned(root)


def remove_abandoned(root: str, patience_s: float = 0.0) -> bool:
    """Remove the locks of the recorded ref update, and then the record. The caller holds the landing lock.

    Return false if a running Git command may still hold the locks after ``patience_s`` seconds of waiting.

    Raises: CheckoutError, OSError.
    """
    return polling.wait_until(lambda: _try_to_remove(root), patience_s, _POLL_S)


def _try_to_remove(root: str) -> bool:
    git_dir = checkout.at(root)
    record = f"{git_dir}/{LANDING_TRANSACTION}"
    match _FORMAT.read(record):
        case {"ref": str(ref), "new": str(new)} if ref.startswith("refs/heads/") and ".." not in ref:
            for lock in _matching_locks(git_dir, ref, new, files.written_at(record)):
                # Somebody's `git pull` may be moving the same ref to the same commit, and its lock would match too.
                # Keep the lock, and keep the record for a later attempt.
                if git_locks.may_be_held(lock, checkout.shared(git_dir), root):
                    return False
                files.remove(lock)
    files.remove(record)
    return True


def _matching_locks(git_dir: str, ref: str, new: str, began_at: float) -> list[str]:
    """List the lock files that match an update of ``ref`` to ``new`` which began at the time ``began_at``.

    Git updates a branch in four steps. It locks HEAD, writes the new commit into the branch's lock file, renames that
    file to the branch's ref, and unlocks HEAD. Git may have been killed before or after the rename.
    """
    ref_file = f"{checkout.shared(git_dir)}/{ref}"
    has_moved = _names_commit(ref_file, new)
    file_with_commit = ref_file if has_moved else f"{ref_file}.lock"
    written_at = files.written_at(file_with_commit)
    if written_at < began_at or not _names_commit(file_with_commit, new):
        return []
    locks = []
    if began_at <= files.written_at(f"{git_dir}/HEAD.lock") <= written_at:
        locks.append(f"{git_dir}/HEAD.lock")
    if not has_moved:
        # The branch's lock must be removed last, because it is the evidence that both locks belong to the landing.
        locks.append(file_with_commit)
    return locks


def _names_commit(path: str, commit: str) -> bool:
    return os.fsdecode(files.read_or_empty(path, _MAX_REF_BYTES)).strip() == commit
