"""Git's ``index.lock``, taken so that one which a killed process of ours has left can be told from all others.

Our lock file names its holder, who keeps an `flock` on it. Git's own lock files hold an index, or nothing.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Annotated, Literal

import msgspec

from synapse_git.base import files
from synapse_git.base.constants import PRIVATE_INDEX
from synapse_git.base.files import open_file
from synapse_git.repo import refs

_MAX_BYTES = 4096


class LockHolder(msgspec.Struct, frozen=True):
    """``token``: in the names of the holder's temporary files. ``head``: the commit when it took the lock."""

    synapse_git_lock: Literal[1]
    host: str
    token: Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{8}\Z")]
    head: Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]*\Z")]


def path(git_dir: str) -> str:
    return f"{git_dir}/index.lock"


def take(git_dir: str, token: str) -> int | None:
    """A descriptor for `release`, or None if somebody has the lock. Raises: OSError."""
    lock, draft = path(git_dir), f"{git_dir}/{PRIVATE_INDEX}{token}-lock{os.urandom(4).hex()}"
    if os.path.lexists(lock):
        return None
    holder = msgspec.json.encode(LockHolder(1, os.uname().nodename, token, refs.head(git_dir)))
    try:
        # Through a hard link the lock appears with its content, so a kill cannot leave it anonymous.
        descriptor = _create(draft, holder)
        try:
            os.link(draft, lock)
        except OSError:
            os.close(descriptor)
            descriptor = _create(lock, holder)
    except FileExistsError:
        return None
    finally:
        files.remove(draft)
    return descriptor


def release(git_dir: str, descriptor: int) -> None:
    """If somebody has deleted our lock, the present one is another's, and stays."""
    try:
        remove(git_dir, descriptor)
    finally:
        os.close(descriptor)


def remove(git_dir: str, descriptor: int) -> None:
    if _is_in_place(git_dir, descriptor):
        os.unlink(path(git_dir))


@contextmanager
def abandoned(git_dir: str, patience_s: float) -> Iterator[tuple[LockHolder, int] | None]:
    """If the lock is ours and its holder has died: that holder, and a descriptor for `remove`."""
    with ExitStack() as stack:
        dead = None
        with suppress(OSError, ValueError):
            file = stack.enter_context(open_file(path(git_dir)))
            holder = msgspec.json.decode(file.read(_MAX_BYTES), type=LockHolder)
            # Not every shared file system passes on the `flock` of another machine.
            is_local = holder.host == os.uname().nodename
            if is_local and files.lock(file.fileno(), patience_s) and _is_in_place(git_dir, file.fileno()):
                dead = holder, file.fileno()
        yield dead


def is_ours(git_dir: str) -> bool:
    """Has one of our commands on this machine taken the lock?"""
    with suppress(OSError, ValueError):
        return msgspec.json.decode(files.read(path(git_dir), _MAX_BYTES), type=LockHolder).host == os.uname().nodename
    return False


def is_committing(token: str) -> bool:
    """Does a `git commit` still run on one of that holder's private indexes? It outlives the command."""
    import psutil  # slow to load, and needed only after a kill

    for process in psutil.process_iter():
        with suppress(psutil.Error, OSError, SystemError):
            is_commit = process.name() == "git" and "commit" in process.cmdline()
            if is_commit and f"/{PRIVATE_INDEX}{token}-" in process.environ().get("GIT_INDEX_FILE", ""):
                return True
    return False


def _create(name: str, holder: bytes) -> int:
    descriptor = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o666)
    try:
        with suppress(OSError):  # without `flock` here, nobody can take the lock for abandoned either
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
