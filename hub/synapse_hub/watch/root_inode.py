"""Detect by its inode that a watched directory was replaced, for example by a new clone.

File events are not enough, because the kernel reports a directory's deletion only after all processes have left the
directory.
"""

from __future__ import annotations

import os


def inode(directory: str) -> int:
    """Return the directory's inode number, or 0 if it is missing."""
    try:
        return os.stat(directory).st_ino
    except OSError:
        return 0
