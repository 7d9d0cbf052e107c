"""Keep the total disk use of all repositories' edit histories below one limit. Start reading at `shrink`."""

import time
from collections.abc import Iterable, Sequence
from contextlib import closing, suppress
from typing import NamedTuple

from synapse_git.base import files
from synapse_git.base.constants import HISTORY_MAX_TOTAL_BYTES
from synapse_git.base.errors import CheckoutError
from synapse_git.history.storage import upkeep
from synapse_git.history.storage.store import Store

# Copies from the last hour are kept, because `undo` needs the recent versions of work in progress.
_SPARED_S = 3600.0
# `shrink` frees this fraction of the limit as well, to leave room for new copies until its next run.
_HEADROOM = 0.1
_STAT_BLOCK_BYTES = 512
_DISK_BLOCK_BYTES = 4096


class _Copy(NamedTuple):
    """A stored file content that only old versions need. ``used_at`` is the time of the newest such version."""

    used_at: float
    folder: str
    blob: str
    disk_bytes: int


def used_bytes(folder: str) -> int:
    """Return the disk use of a history: its database, its copies of files, and any damaged history kept there."""
    return sum(status.st_blocks * _STAT_BLOCK_BYTES for status in files.statuses_below(folder))


def shrink(folders: Sequence[str], now: float | None = None, max_bytes: int = HISTORY_MAX_TOTAL_BYTES) -> None:
    """Delete the oldest copies of files, in any of these histories, if together they exceed ``max_bytes``.

    Some copies are kept even if the limit is still exceeded: those of files with uncommitted changes, those of lost or
    stashed changes, and those from the last hour.
    """
    now = now or time.time()
    total = sum(map(used_bytes, folders))
    if total <= max_bytes:
        return
    to_delete: dict[str, set[str]] = {}
    for copy in sorted(_expendable(folders, now - _SPARED_S)):
        if total <= max_bytes * (1 - _HEADROOM):
            break
        to_delete.setdefault(copy.folder, set()).add(copy.blob)
        total -= copy.disk_bytes
    for folder, blobs in to_delete.items():
        with suppress(CheckoutError, OSError), closing(Store(folder)) as store:
            upkeep.drop_versions_with(store, blobs, before=now - _SPARED_S)
            upkeep.collect_copies(store, now)


def _expendable(folders: Iterable[str], before: float) -> list[_Copy]:
    """List the copies that may be deleted, and whose newest version is older than the Unix time ``before``."""
    copies = []
    for folder in folders:
        with suppress(CheckoutError, OSError), closing(Store(folder)) as store:
            sizes = store.blobs.sizes()
            for blob, used_at in upkeep.expendable_copies(store).items():
                if used_at < before and blob in sizes:
                    blocks = -(-sizes[blob] // _DISK_BLOCK_BYTES)  # rounded up
                    copies.append(_Copy(used_at, folder, blob, blocks * _DISK_BLOCK_BYTES))
    return copies
