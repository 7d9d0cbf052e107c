"""Read and write files so that nobody waits for ever, and nobody finds half a file."""

from __future__ import annotations

import errno
import fcntl
import os
import stat
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import BinaryIO

Stamp = tuple[int, ...]


def read(path: str, most: int) -> bytes:
    """The first ``most`` bytes of the file at ``path``.

    Raises: OSError, where it cannot be read, or is not a regular file.
    """
    descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC)
    try:
        status = os.fstat(descriptor)
        if not stat.S_ISREG(status.st_mode):
            raise OSError(errno.EINVAL, "it is not a regular file", path)
        # Allocating `most` bytes can cost more than the read. The size is only a hint: /proc reports 0.
        buffer_bytes = max(status.st_size, 1 << 16)
        found = b""
        while len(found) < most and (part := os.read(descriptor, min(most - len(found), buffer_bytes))):
            found += part
        return found
    finally:
        os.close(descriptor)


def open_file(full: str) -> BinaryIO:
    """Follows no link and waits for no pipe. Raises: OSError."""
    return open(os.open(full, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC), "rb")


def written_at(path: str, missing: float = 0.0) -> float:
    try:
        return os.lstat(path).st_mtime
    except OSError:
        return missing


def stamp(path: str) -> Stamp:
    """A value that changes when the file is written or replaced. It follows links, and is empty for a missing file."""
    try:
        status = os.stat(path)
    except OSError:
        return ()
    return status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


def make_folder(path: str) -> None:
    """Have a folder at ``path``, in one that is there: a repository that somebody deletes does not come back."""
    with suppress(FileExistsError):
        os.mkdir(path)


def private(path: str, flags: int) -> int:
    """An opener for `open`: a file that it makes is for this user's eyes only."""
    return os.open(path, flags, 0o600)


def lock(descriptor: int, patience_s: float = 0.0) -> bool:
    """Lock a file until the descriptor is closed. False where somebody else has had it all that time."""
    deadline = time.monotonic() + patience_s
    while True:
        with suppress(BlockingIOError):
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return True
        if time.monotonic() >= deadline:
            return False
        time.sleep(0.01)


def is_locked(path: str) -> bool:
    """Does any process, this one included, have the `lock` on this file or folder? Raises: OSError."""
    descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    finally:
        os.close(descriptor)
    return False


@contextmanager
def locked(folder: str, patience_s: float = 3600.0) -> Iterator[None]:
    """Nobody else who locks ``folder`` goes on meanwhile. Raises: OSError, where that takes too long."""
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        if not lock(descriptor, patience_s):
            raise OSError(errno.EBUSY, "another process has held it for too long", folder)
        yield
    finally:
        os.close(descriptor)


DRAFT = ".synapse-draft"


def write(path: str, content: bytes, mode: int, *, sync: bool = True) -> bool:
    """Make ``path`` hold ``content`` with ``mode``; was that a change? A link in its place is replaced.

    Without ``sync``, a power cut may leave the file empty.
    Raises: OSError, where it cannot be written.
    """
    if holds(path, content, mode):
        return False
    draft = path + DRAFT
    if os.path.lexists(draft):
        os.unlink(draft)
    with open(draft, "xb", opener=private) as file:
        file.write(content)
        file.flush()
        os.fchmod(file.fileno(), mode)
        if sync:
            os.fsync(file.fileno())
    os.rename(draft, path)
    return True


def remove(path: str) -> None:
    """Have nothing there, nor what a killed predecessor left of it. Raises: OSError."""
    for one in (path, path + DRAFT):
        if os.path.lexists(one):
            os.unlink(one)


def holds(path: str, content: bytes, mode: int) -> bool:
    """Is ``path`` a file with exactly this content and mode?"""
    try:
        found = os.lstat(path)
        return found.st_mode == stat.S_IFREG | mode and read(path, len(content) + 1) == content
    except FileNotFoundError:
        return False
