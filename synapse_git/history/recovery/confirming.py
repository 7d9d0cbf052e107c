"""Verify the recoveries that a sandboxed process announces, before they are trusted.

The `recover` command announces its writes, so that they are not recorded as ordinary edits. An announced write closes
the losses that it names, and any of its lines without a known writer are credited to the user. So an announcement is
accepted only if the edit history shows that `recover` would really make that write.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress

from synapse_git.base import repo_paths, sqlite_files
from synapse_git.base.errors import CheckoutError
from synapse_git.history.recording.losses.pending_recoveries import PendingRecovery
from synapse_git.history.recovery.recover import Archive
from synapse_git.history.recovery.reversal import Reversals
from synapse_git.history.storage.versions import Version
from synapse_git.repo.git_objects import GitObjects


def confirmed(archive: Archive, root: str, files: Sequence[PendingRecovery]) -> list[PendingRecovery]:
    """Return the ``files`` that `recover` could write now, if it ran in ``root``. Raises: CheckoutError."""
    possible = set[PendingRecovery]()
    with closing(GitObjects(archive.common_dir)) as objects:
        reversals = Reversals(archive.store, objects)
        for lost in _named_losses(archive, files):
            # The file may have been lost in another worktree than the one in which it is recovered.
            for target_root in {lost.root, root}:
                # If this fails, `recover` cannot write the file either.
                with suppress(CheckoutError):
                    possible.update(map(PendingRecovery.of, _ways_back(reversals, lost._replace(root=target_root))))
    accepted = []
    for file in files:
        names_no_loss = not file.entries
        if file in possible or (names_no_loss and _is_saved_version(archive, file)):
            accepted.append(file)
    return accepted


def _named_losses(archive: Archive, files: Sequence[PendingRecovery]) -> list[Version]:
    """Return the lost versions that the announcements refer to."""
    entries = {*file.entries for file in files}
    return archive.lost(lambda version: any(step.id in entries for step in version.steps), generated=True)


def _ways_back(reversals: Reversals, lost: Version) -> Iterator[Version]:
    """Yield the versions that `recover` may write for this loss: the merged file, and the result of ``--force``."""
    if not lost.is_kept:
        return
    present = reversals.at_present_path(lost)
    if merged := reversals.of(present):
        yield merged
    # With ``--force``, the write counts as reversing this loss only if the file is still as the loss left it, or was
    # renamed.
    if present.is_as_left() or present.path != lost.path:
        yield present


def _is_saved_version(archive: Archive, file: PendingRecovery) -> bool:
    """Return true if this path has had the announced content, or has been missing as announced, in any worktree."""
    roots = [worktree.root for worktree in archive.store.worktrees() if file.full.startswith(f"{worktree.root}/")]
    if not roots:
        return False
    root = max(roots, key=len)
    path = repo_paths.from_bytes(os.fsencode(file.full.removeprefix(f"{root}/")))
    # Recovering a SQLite database also deletes the logs that were written beside it later.
    if not file.blob and path.endswith(sqlite_files.SIDECARS):
        return archive.store.has_entries(sqlite_files.main_path(path))
    for stored in archive.store.entries_in_any_worktree(path):
        before = stored.entry.before
        if before and before.blob == file.blob and bool(before.mode) == bool(file.blob):
            return True
    return any(version.copy.blob == file.blob for version in archive.versions(root, path))
