"""Keep the histories of all repositories together within one bound on disk."""

from __future__ import annotations

import os
import time
from collections.abc import Iterable, Sequence
from contextlib import closing, suppress
from typing import NamedTuple

from synapse_git.base.constants import HISTORY_MAX_TOTAL_BYTES
from synapse_git.base.errors import CheckoutError
from synapse_git.history.storage import upkeep
from synapse_git.history.storage.store import Store

# `undo` goes back to the versions of work in progress.
_SPARED_S = 3600.0
# Shrinking leaves this share of the bound free for what comes until the next time.
_HEADROOM = 0.1
_STAT_BLOCK_BYTES = 512
_DISK_BLOCK_BYTES = 4096


class _Copy(NamedTuple):
    """A content that only old versions need. ``used_at``: the time of the newest of them."""

    used_at: float
    folder: str
    blob: str
    disk_bytes: int


def used_bytes(folder: str) -> int:
    """What a history takes on disk: its database, its copies, and what was set aside."""
    total = 0
    for directory, _, names in os.walk(folder):
        for name in names:
            with suppress(OSError):
                total += os.lstat(f"{directory}/{name}").st_blocks * _STAT_BLOCK_BYTES
    return total


def shrink(folders: Sequence[str], now: float | None = None, max_bytes: int = HISTORY_MAX_TOTAL_BYTES) -> None:
    """If these histories take more than ``max_bytes``, drop the oldest copies, whichever repository they are of.

    The copies of uncommitted files, of what was lost or stashed, and of the last hour stay, even above the bound.
    """
    now = now or time.time()
    total = sum(map(used_bytes, folders))
    if total <= max_bytes:
        return
    doomed: dict[str, set[str]] = {}
    for copy in sorted(_expendable(folders, now - _SPARED_S)):
        if total <= max_bytes * (1 - _HEADROOM):
            break
        doomed.setdefault(copy.folder, set()).add(copy.blob)
        total -= copy.disk_bytes
    for folder, blobs in doomed.items():
        with suppress(CheckoutError, OSError), closing(Store(folder)) as store:
            upkeep.drop_versions_with(store, blobs, before=now - _SPARED_S)
            upkeep.collect_copies(store, now)


def _expendable(folders: Iterable[str], before: float) -> list[_Copy]:
    copies = []
    for folder in folders:
        with suppress(CheckoutError, OSError), closing(Store(folder)) as store:
            sizes = store.blobs.sizes()
            for blob, used_at in upkeep.expendable_copies(store).items():
                if used_at < before and blob in sizes:
                    blocks = -(-sizes[blob] // _DISK_BLOCK_BYTES)
                    copies.append(_Copy(used_at, folder, blob, blocks * _DISK_BLOCK_BYTES))
    return copies
