"""Take Git's ``index.lock`` in such a way that we can recognize a lock that a killed synapse-git process has left.

Our lock file contains a `LockHolder` as JSON, and the holding process keeps an `flock` on it. If the `flock` is free,
the holder has died. Git's own lock files contain an index or nothing, so we never mistake them for ours.
"""

import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Annotated, Literal

import msgspec
lazy import psutil

from synapse_git.base import files
from synapse_git.base.constants import PRIVATE_INDEX
from synapse_git.base.files import open_file
from synapse_git.repo import refs

_MAX_BYTES = 4096


class LockHolder(msgspec.Struct, frozen=True):
    """The content of our lock file, which identifies the process that holds the lock.

    Attributes:
        token: the random string in the names of the holder's temporary files.
        head: the commit id of HEAD when the lock was taken.
    """

    synapse_git_lock: Literal[1]
    host: str
    token: Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{8}\Z")]
    head: Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]*\Z")]


def path(git_dir: str) -> str:
    return f"{git_dir}/index.lock"


def take(git_dir: str, token: str) -> int | None:
    """Take the lock, and return a descriptor for `release`. Return None if it is already held. Raises: OSError."""
    lock, draft = path(git_dir), f"{git_dir}/{PRIVATE_INDEX}{token}-lock{os.urandom(4).hex()}"
    if os.path.lexists(lock):
        return None
    holder = msgspec.json.encode(LockHolder(1, os.uname().nodename, token, refs.head(git_dir)))
    try:
        # Write a draft and hard-link it, so that the lock appears together with its content. A kill then cannot leave
        # an empty lock whose holder is unknown.
        descriptor = _create(draft, holder)
        try:
            os.link(draft, lock)
        except OSError:
            # The file system may lack hard links, so create the lock directly. If the lock exists by now, this raises
            # `FileExistsError` too.
            os.close(descriptor)
            descriptor = _create(lock, holder)
    except FileExistsError:
        return None
    finally:
        files.remove(draft)
    return descriptor


def release(git_dir: str, descriptor: int) -> None:
    """Remove our lock file, and close its descriptor."""
    try:
        remove(git_dir, descriptor)
    finally:
        os.close(descriptor)


def remove(git_dir: str, descriptor: int) -> None:
    """Delete the lock file if it is still the file that ``descriptor`` refers to.

    Somebody may have deleted our lock. The current lock file then belongs to another process, and must stay.
    """
    if _is_in_place(git_dir, descriptor):
        os.unlink(path(git_dir))


@contextmanager
def abandoned(git_dir: str, patience_s: float) -> Iterator[tuple[LockHolder, int] | None]:
    """Yield the holder and a descriptor for `remove`, if a dead synapse-git process has left the lock. Else None."""
    with ExitStack() as stack:
        dead_holder = None
        with suppress(OSError, ValueError):
            file = stack.enter_context(open_file(path(git_dir)))
            holder = msgspec.json.decode(file.read(_MAX_BYTES), type=LockHolder)
            # On some shared file systems we cannot see another machine's `flock`, so its holder would wrongly seem
            # dead.
            is_local = holder.host == os.uname().nodename
            if is_local and files.lock(file.fileno(), patience_s) and _is_in_place(git_dir, file.fileno()):
                dead_holder = holder, file.fileno()
        yield dead_holder


def is_ours(git_dir: str) -> bool:
    """Return true if a synapse-git command on this machine has taken the lock."""
    with suppress(OSError, ValueError):
        return msgspec.json.decode(files.read(path(git_dir), _MAX_BYTES), type=LockHolder).host == os.uname().nodename
    return False


def is_committing(token: str) -> bool:
    """Return true if `git commit` is still running on a private index of the process with this token.

    Git keeps running when the command that started it is killed.
    """
    for process in psutil.process_iter():
        with suppress(psutil.Error, OSError, SystemError):
            is_commit = process.name() == "git" and "commit" in process.cmdline()
            if is_commit and f"/{PRIVATE_INDEX}{token}-" in process.environ().get("GIT_INDEX_FILE", ""):
                return True
    return False


def _create(name: str, holder: bytes) -> int:
    descriptor = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o666)
    try:
        # Ignore a file system without `flock`. There, `abandoned` cannot lock the file either, so it leaves our lock
        # alone.
        with suppress(OSError):
            files.lock(descriptor)
        os.write(descriptor, holder)
    except OSError:
        os.close(descriptor)
        os.unlink(name)
        raise
    return descriptor


def _is_in_place(git_dir: str, descriptor: int) -> bool:
    try:
        return os.path.samestat(os.lstat(path(git_dir)), os.fstat(descriptor))
    except FileNotFoundError:
        return False
