"""Recognise a full disk. SQLite reports one as an I/O error, and a log on that disk reports nothing."""

from __future__ import annotations

import os

from synapse_git.base import layout, repo_paths

# With less, the hub cannot count on opening its journal and an edit history.
_MIN_FREE_BYTES = 1 << 20


def shortage(path: str) -> str:
    """Say that the disk with ``path`` is full; '' if it has room, or does not tell. The path need not exist yet."""
    try:
        disk = os.statvfs(next(filter(os.path.exists, layout.upwards(path)), "/"))
    except OSError:
        return ""
    # A file system without a fixed size, or without a fixed number of inodes, reports a total of 0.
    if disk.f_blocks and disk.f_bavail * disk.f_frsize < _MIN_FREE_BYTES:
        return f"the disk with {repo_paths.show(path)} is full"
    if disk.f_files and not disk.f_favail:
        return f"the disk with {repo_paths.show(path)} is full: it has no free inodes"
    return ""
