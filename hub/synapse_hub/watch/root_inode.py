"""Detect by its inode that a watched directory was replaced, for example by a new clone.

File events are not enough, because the kernel reports a directory's deletion only after all processes have left the
directory.
"""

from synapse_git.base import files


def inode(directory: str) -> int:
    """Return the directory's inode number, or 0 if it is missing."""
    status = files.stat_or_none(directory)
    return status.st_ino if status else 0
