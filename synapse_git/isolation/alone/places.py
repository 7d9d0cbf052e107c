"""Allocate, lock and clean up the directories that hold the private copies of checkouts.

Each checkout gets a separate copy for each set of "writers", which are the agents or users whose changes the copy has.
A copy's folder is locked while a command uses it.

The copies are in a temporary directory, for two reasons. A sandbox can write there. And its path has neither a space
nor a hidden directory, which break some tools.
"""

import hashlib
import os
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from itertools import count
from typing import NamedTuple

from synapse_git.base import files, hub_process, layout, repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.isolation.files import mirror

MAX_UNUSED_S = 3 * 86400

# In order of preference. /var/tmp is on a disk, while /tmp often is in memory. A sandbox may allow only /dev/shm.
_SYSTEM_PLACES = ("/var/tmp", "/tmp", "/dev/shm")  # noqa: S108 - `_top` checks the owner
_BLOCK_BYTES = 512


class DiskUse(NamedTuple):
    """The disk space that the private copies take.

    Attributes:
        size_bytes: the total size. A reflink (a copy-on-write clone) counts with its full size.
        is_complete: false if the count ran out of time.
    """

    copies: int
    size_bytes: int
    is_complete: bool
    directories: list[str]

    def describe(self) -> str:
        size = texts.size(self.size_bytes) if self.is_complete else f"more than {texts.size(self.size_bytes)}"
        copies = (
            "1 private copy of `alone` takes" if self.copies == 1 else f"{self.copies} private copies of `alone` take"
        )
        where = " and ".join(map(repo_paths.show, self.directories))
        return f"{copies} {size} in {where}. A copy is removed after {texts.span(MAX_UNUSED_S)} without use"


@contextmanager
def reserved(env: Mapping[str, str], common_dir: str, root: str, writers: Sequence[str]) -> Iterator[str]:
    """Lock and yield the folder for these writers' copy of the checkout at ``root``.

    If another command is using that folder, take a further one. Raises: CheckoutError, OSError.
    """
    prefix = f"{_top(env)}/{_name(common_dir, root, writers)}"
    for number in count(1):
        folder = f"{prefix}-{number}"
        files.make_folder(folder, 0o700)
        with _locked(folder) as is_ours:
            if is_ours:
                os.utime(folder)
                yield folder
                return


def existing(env: Mapping[str, str], common_dir: str, root: str, writers: Sequence[str]) -> list[str]:
    """List the folders that `reserved` has created for these writers."""
    name = _name(common_dir, root, writers)
    return [folder for folder in _folders(env) if os.path.basename(folder).startswith(f"{name}-")]


def remove_old(env: Mapping[str, str]) -> None:
    """Remove the copies, of any repository, that nobody has used for `MAX_UNUSED_S` seconds."""
    for folder in _folders(env):
        if files.written_at(folder) < time.time() - MAX_UNUSED_S:
            _remove_unless_in_use(folder)


def remove_all(env: Mapping[str, str], common_dir: str) -> list[str]:
    """Remove the copies of one repository. Return the folders that remain because a command is running in them."""
    key = _key(os.path.realpath(common_dir))
    folders = [folder for folder in _folders(env) if os.path.basename(folder).startswith(f"{key}-")]
    for folder in folders:
        _remove_unless_in_use(folder)
    return [*filter(os.path.lexists, folders)]


def disk_use(env: Mapping[str, str], patience_s: float = 2.0) -> DiskUse:
    """Measure the copies of all repositories, for at most about ``patience_s`` seconds.

    A file with several hard links is not counted, because it takes no extra space.
    """
    deadline = time.monotonic() + patience_s
    folders = sorted(_folders(env))
    tops = [*dict.fromkeys(map(os.path.dirname, folders))]
    size_bytes, waiting = 0, [*folders]
    while waiting and time.monotonic() < deadline:
        with suppress(OSError), os.scandir(waiting.pop()) as listing:
            for entry in listing:
                status = entry.stat(follow_symlinks=False)
                is_directory = entry.is_dir(follow_symlinks=False)
                if is_directory:
                    waiting.append(entry.path)
                if is_directory or status.st_nlink == 1:
                    size_bytes += status.st_blocks * _BLOCK_BYTES
    return DiskUse(len(folders), size_bytes, not waiting, tops)


def _name(common_dir: str, root: str, writers: Sequence[str]) -> str:
    return f"{_key(os.path.realpath(common_dir))}-{_key(root, *sorted(writers))}"


def _key(*parts: str) -> str:
    return hashlib.sha256(os.fsencode("\0".join(parts))).hexdigest()[:10]


def _copies_dir_in(temp_dir: str) -> str:
    return f"{os.path.realpath(temp_dir)}/synapse-git-alone-{os.geteuid()}"


def _temp_dirs(env: Mapping[str, str]) -> list[str]:
    return [directory for directory in (env.get("TMPDIR", ""), *_SYSTEM_PLACES) if directory.startswith("/")]


def _top(env: Mapping[str, str]) -> str:
    """Choose and create the directory that holds this user's copies. Raises: CheckoutError."""
    for top in map(_copies_dir_in, _temp_dirs(env)):
        # Skip a directory inside a checkout. There the copy would count as somebody's uncommitted work, and tools that
        # search parent directories would find that checkout's files.
        if not any(layout.projects_around(top)):
            with suppress(OSError):
                os.makedirs(top, 0o700, exist_ok=True)
            if hub_process.owned_private(top) and os.access(top, os.W_OK):
                return top
    raise CheckoutError("there is no place for a private copy. Set TMPDIR to a writable directory outside the checkout")


def _folders(env: Mapping[str, str]) -> Iterator[str]:
    """Yield the folders of all copies, including those in the temporary directory of Claude Code's sandbox."""
    parents = {env.get("CLAUDE_CODE_TMPDIR") or "/tmp", "/tmp"}  # noqa: S108 - the owner is checked
    of_sandbox = [f"{parent}/{name}" for parent in parents for name in ("", "claude", f"claude-{os.geteuid()}")]
    for top in filter(hub_process.owned_private, {*map(_copies_dir_in, [*_temp_dirs(env), *of_sandbox])}):
        yield from [f"{top}/{name}" for name in files.names_in(top)]


def _remove_unless_in_use(folder: str) -> None:
    with suppress(OSError), _locked(folder) as is_ours:
        if is_ours:
            mirror.remove(folder)


@contextmanager
def _locked(folder: str) -> Iterator[bool]:
    """Try to lock ``folder`` for the duration of the block. Raises: OSError.

    Yield false if somebody else holds the lock, or has just removed the folder.
    """
    try:
        descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    except FileNotFoundError:
        yield False
        return
    try:
        yield files.lock(descriptor) and os.path.lexists(folder)
    finally:
        os.close(descriptor)
