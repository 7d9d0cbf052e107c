"""Check the recoveries that a sandbox announces against the history.

An announced write closes the losses that it names, and its unknown lines become the person's. So it must be one that
`recover` would make.
"""

from __future__ import annotations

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
    """Those of ``files`` that `recover` could write now, if run at ``root``. Raises: CheckoutError."""
    possible = set[PendingRecovery]()
    with closing(GitObjects(archive.common_dir)) as objects:
        reversals = Reversals(archive.store, objects)
        for lost in _named_losses(archive, files):
            for place in {lost.root, root}:  # it may have been lost in another worktree
                with suppress(CheckoutError):  # `recover` cannot write this file either
                    possible.update(map(PendingRecovery.of, _ways_back(reversals, lost._replace(root=place))))
    accepted = []
    for file in files:
        names_no_loss = not file.entries
        if file in possible or (names_no_loss and _is_saved_version(archive, file)):
            accepted.append(file)
    return accepted


def _named_losses(archive: Archive, files: Sequence[PendingRecovery]) -> list[Version]:
    entries = {entry for file in files for entry in file.entries}
    paths = {file.full for file in files}

    def is_named(version: Version) -> bool:
        if version.stored:
            return version.stored.id in entries
        return version.full in paths  # an earlier release's copy has no entry

    return archive.lost(is_named, generated=True)


def _ways_back(reversals: Reversals, lost: Version) -> Iterator[Version]:
    """Merged into the file, and with ``--force`` in its place."""
    if not lost.is_kept:
        return
    present = reversals.at_present_path(lost)
    if merged := reversals.of(present):
        yield merged
    if present.is_as_left() or present.path != lost.path:
        yield present


def _is_saved_version(archive: Archive, file: PendingRecovery) -> bool:
    """Has a file of that name had this content, or been deleted, in any worktree?"""
    roots = [worktree.root for worktree in archive.store.worktrees() if file.full.startswith(f"{worktree.root}/")]
    if not roots:
        return False
    root = max(roots, key=len)
    path = repo_paths.from_bytes(os.fsencode(file.full.removeprefix(f"{root}/")))
    if not file.blob and path.endswith(sqlite_files.SIDECARS):  # a database comes back without its later logs
        return archive.store.has_entries(sqlite_files.main_path(path))
    for stored in archive.store.entries_in_any_worktree(path):
        before = stored.entry.before
        if before and before.blob == file.blob and bool(before.mode) == bool(file.blob):
            return True
    return any(version.copy.blob == file.blob for version in archive.versions(root, path))
