"""Detect a full disk, so that an error message can name the real cause.

SQLite reports a full disk as an I/O error, and a log file on that disk cannot record anything.
"""

import os

from synapse_git.base import layout, repo_paths

# With less free space, the hub may fail to open its databases: the journal and an edit history.
_MIN_FREE_BYTES = 1 << 20


def shortage(path: str) -> str:
    """Return a message if the disk with ``path`` is full, or '' if it has room or its free space is unknown.

    ``path`` need not exist yet.
    """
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
