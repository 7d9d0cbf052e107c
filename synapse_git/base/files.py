"""Helpers to read files without blocking forever, to write them atomically, and to lock them."""

import errno
import fcntl
import os
import stat
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from io import BufferedReader
from typing import AnyStr

Stamp = tuple[int, ...]


def read(path: str, most: int) -> bytes:
    """Return the first ``most`` bytes of the file at ``path``.

    Raises:
        OSError: if the file cannot be read, or is not a regular file.
    """
    descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC)
    try:
        status = os.fstat(descriptor)
        if not stat.S_ISREG(status.st_mode):
            raise OSError(errno.EINVAL, "it is not a regular file", path)
        # Allocating `most` bytes can cost more than the read. The size is only a hint: /proc reports 0.
        buffer_bytes = max(status.st_size, 1 << 16)
        content = b""
        while len(content) < most and (part := os.read(descriptor, min(most - len(content), buffer_bytes))):
            content += part
        return content
    finally:
        os.close(descriptor)


def read_or_none(path: str, most: int) -> bytes | None:
    """Return the file's content, up to ``most`` bytes, or None if it is missing or cannot be read."""
    try:
        return read(path, most)
    except OSError:
        return None


def read_or_empty(path: str, most: int = sys.maxsize) -> bytes:
    """Return the file's content, up to ``most`` bytes, or b'' if it is missing or cannot be read."""
    return read_or_none(path, most) or b""


def names_in[AnyStr: (bytes, str)](directory: AnyStr) -> list[AnyStr]:
    """List the entries of ``directory`` in no particular order. Return [] if it is missing or cannot be read."""
    try:
        return os.listdir(directory)
    except OSError:
        return []


def open_file(full: str) -> BufferedReader:
    """Open a file for reading, without following a symbolic link or blocking on a named pipe. Raises: OSError."""
    return open(os.open(full, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC), "rb")


def stat_or_none(path: str | bytes, *, follow_symlinks: bool = True) -> os.stat_result | None:
    """Return what `os.stat` says about ``path``, or None if it is missing or cannot be reached."""
    try:
        return os.stat(path, follow_symlinks=follow_symlinks)
    except OSError:
        return None


def statuses_below(folder: str) -> Iterator[os.stat_result]:
    """Yield the `os.lstat` result of each file below ``folder``. Skip a file that disappears meanwhile."""
    for directory, _, names in os.walk(folder):
        for name in names:
            if status := stat_or_none(f"{directory}/{name}", follow_symlinks=False):
                yield status


def written_at(path: str, missing: float = 0.0) -> float:
    """Return the file's modification time without following a symbolic link, or ``missing`` if it cannot be read."""
    status = stat_or_none(path, follow_symlinks=False)
    return status.st_mtime if status else missing


def size(path: str) -> int:
    """Return the file's size in bytes, or 0 if it is missing. Follows symlinks."""
    status = stat_or_none(path)
    return status.st_size if status else 0


def stamp(path: str) -> Stamp:
    """Return a value that changes when the file is written or replaced, or () if it is missing. Follows symlinks."""
    status = stat_or_none(path)
    return (status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns) if status else ()


def make_folder(path: str | bytes, mode: int = 0o777) -> None:
    """Create the directory ``path`` unless it exists.

    Missing parents are deliberately not created, so that we never recreate a repository that somebody has deleted.
    """
    with suppress(FileExistsError):
        os.mkdir(path, mode)


def make_private_folder(path: str) -> str:
    """Create ``path`` and its parent, where missing, so that only this user can enter them. Return ``path``."""
    # `os.makedirs` gives the mode only to the last directory.
    for directory in (os.path.dirname(path), path):
        os.makedirs(directory, mode=0o700, exist_ok=True)
    return path


def private(path: str, flags: int) -> int:
    """Open a file so that, if it is created, only this user can access it. Pass this to `open` as ``opener``."""
    return os.open(path, flags, 0o600)


def lock(descriptor: int, patience_s: float = 0.0) -> bool:
    """Lock a file until the descriptor is closed. Return false if the lock is still taken after ``patience_s``."""
    deadline = time.monotonic() + patience_s
    while True:
        with suppress(BlockingIOError):
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return True
        if time.monotonic() >= deadline:
            return False
        time.sleep(0.01)


def is_locked(path: str) -> bool:
    """Return true if any process, including this one, holds a `lock` on this file or folder. Raises: OSError."""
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
    """Hold an exclusive lock on ``folder`` during the block. Raises: OSError, if not free within ``patience_s``."""
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        if not lock(descriptor, patience_s):
            raise OSError(errno.EBUSY, "another process has held it for too long", folder)
        yield
    finally:
        os.close(descriptor)


# The suffix of the temporary file that `write` fills and then renames.
DRAFT = ".synapse-draft"


def write(path: str, content: bytes, mode: int, *, sync: bool = True) -> bool:
    """Atomically give the file ``path`` this content and mode. Return false if it already had both.

    A symbolic link at ``path`` is replaced. Without ``sync``, a power cut may leave the file empty.

    Raises: OSError.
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


def unlink_if_present(path: str) -> None:
    """Delete the file at ``path``. It is no error if the file is missing. Raises: OSError."""
    with suppress(FileNotFoundError):
        os.unlink(path)


def remove(path: str) -> None:
    """Delete ``path`` if it exists, and any temporary file that a killed `write` has left. Raises: OSError."""
    for candidate in (path, path + DRAFT):
        if os.path.lexists(candidate):
            os.unlink(candidate)


def holds(path: str, content: bytes, mode: int) -> bool:
    """Return true if ``path`` is a regular file with exactly this content and mode."""
    try:
        status = os.lstat(path)
        return status.st_mode == stat.S_IFREG | mode and read(path, len(content) + 1) == content
    except FileNotFoundError:
        return False
