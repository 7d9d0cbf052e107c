"""File operations that not every system or file system has, each with a fallback."""

import errno
import fcntl
import os
import signal
import struct
import sys
from contextlib import suppress
from functools import cache
lazy import ctypes
lazy import shutil

from synapse_git.base import files

_AT_FDCWD = -100
# RENAME_EXCHANGE on Linux, and RENAME_SWAP on macOS.
_EXCHANGE = 2
_FICLONE = 0x40049409
_CHUNK_BYTES = 1 << 20
_STATX_BTIME = 0x800
# The fields stx_mask and stx_btime of Linux's `struct statx`, which is the same on all architectures.
_STATX = struct.Struct("=I76xqI164x")


@cache
def _c_library() -> ctypes.CDLL:
    return ctypes.CDLL(None)


def exchange(first: str, second: str) -> bool:
    """Swap two files atomically. Return false, with nothing changed, if the swap fails or is not supported."""
    library, names = _c_library(), (os.fsencode(first), os.fsencode(second))
    if hasattr(library, "renameat2"):
        return not library.renameat2(_AT_FDCWD, names[0], _AT_FDCWD, names[1], _EXCHANGE)
    return hasattr(library, "renamex_np") and not library.renamex_np(*names, _EXCHANGE)


def clone(source: str, target: str) -> None:
    """Copy ``source`` to the new file ``target``, sharing disk blocks if the file system can. Raises: OSError."""
    if sys.platform == "darwin" and _clone_on_macos(source, target):
        return
    with open(source, "rb", buffering=0) as old, open(target, "xb", opener=files.private) as new:
        if sys.platform == "linux":
            with suppress(OSError):
                fcntl.ioctl(new, _FICLONE, old.fileno())
                return
        shutil.copyfileobj(old, new, _CHUNK_BYTES)


def _clone_on_macos(source: str, target: str) -> bool:
    library = _c_library()
    return hasattr(library, "clonefile") and not library.clonefile(os.fsencode(source), os.fsencode(target), 0)


def created_at(path: str) -> float:
    """Return the file's creation time in Unix seconds, or 0 if the file system does not record it. Raises: OSError."""
    library = _c_library()
    if not hasattr(library, "statx"):
        return getattr(os.stat(path), "st_birthtime", 0.0)
    result = ctypes.create_string_buffer(_STATX.size)
    has_failed = library.statx(_AT_FDCWD, os.fsencode(path), 0, _STATX_BTIME, result)
    fields, seconds, nanoseconds = _STATX.unpack(result.raw)
    if has_failed or not fields & _STATX_BTIME:
        return 0.0
    return float(seconds + nanoseconds / 1e9)


def rename_if_free(source: str, target: str) -> bool:
    """Rename ``source`` to ``target`` unless ``target`` exists. Return true if the file was renamed.

    On a file system without hard links, the check and the rename are not atomic. Raises: OSError.
    """
    try:
        os.link(source, target, follow_symlinks=False)
    except FileExistsError:
        return False
    except OSError, NotImplementedError:
        if os.path.lexists(target):
            return False
        os.rename(source, target)
    else:
        os.unlink(source)
    return True


def is_open_for_writing(path: str) -> bool:
    """Return true if a process has this regular file open for writing. Always false on systems other than Linux."""
    if sys.platform == "linux":
        try:
            descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
        except OSError:
            return False
        try:
            # Linux refuses a read lease while the file is open for writing, so try to take one. If a writer opens the
            # file while we hold the lease, the kernel sends us a signal. The default signal would kill this process, so
            # choose SIGURG, which is ignored.
            fcntl.fcntl(descriptor, fcntl.F_SETSIG, signal.SIGURG)
            fcntl.fcntl(descriptor, fcntl.F_SETLEASE, fcntl.F_RDLCK)
            fcntl.fcntl(descriptor, fcntl.F_SETLEASE, fcntl.F_UNLCK)
        except OSError as error:
            # A network file system may refuse a lease even if nobody writes, so confirm the writer in /proc.
            return error.errno == errno.EAGAIN and _has_writer_in_proc(os.path.realpath(path))
        finally:
            os.close(descriptor)
    return False


def _has_writer_in_proc(path: str) -> bool:
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with suppress(OSError):
            for link in [f"/proc/{pid}/fd/{number}" for number in os.listdir(f"/proc/{pid}/fd")]:
                with suppress(OSError):
                    # The permissions of a link in /proc/PID/fd show how the file was opened. The write bit means for
                    # writing.
                    if os.readlink(link) == path and os.lstat(link).st_mode & 0o200:
                        return True
    return False
