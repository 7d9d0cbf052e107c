"""Where private copies lie, who uses which, and when they are removed.

They are in a temporary directory: a sandbox can write there, and its path has neither a space nor a hidden directory,
which break some tools.
"""

from __future__ import annotations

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

# /var/tmp is on a disk, while /tmp often is in memory. A sandbox may leave only /dev/shm.
_SYSTEM_PLACES = ("/var/tmp", "/tmp", "/dev/shm")  # noqa: S108 - `_top` checks the owner
_BLOCK_BYTES = 512


class DiskUse(NamedTuple):
    """``size_bytes``: reflinks count in full. ``is_complete``: False if the count was cut short."""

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
    """The folder for these writers' copy of the checkout at ``root``, locked. A second one, if that is in use.

    Raises: CheckoutError, OSError.
    """
    start = f"{_top(env)}/{_name(common_dir, root, writers)}"
    for number in count(1):
        folder = f"{start}-{number}"
        with suppress(FileExistsError):
            os.mkdir(folder, 0o700)
        with _locked(folder) as is_ours:
            if is_ours:
                os.utime(folder)
                yield folder
                return


def existing(env: Mapping[str, str], common_dir: str, root: str, writers: Sequence[str]) -> list[str]:
    """The folders that `reserved` has given out for these writers."""
    name = _name(common_dir, root, writers)
    return [folder for folder in _folders(env) if os.path.basename(folder).startswith(f"{name}-")]


def remove_old(env: Mapping[str, str]) -> None:
    """The copies of all repositories that nobody has used for `MAX_UNUSED_S`."""
    for folder in _folders(env):
        if files.written_at(folder) < time.time() - MAX_UNUSED_S:
            _remove_unless_in_use(folder)


def remove_all(env: Mapping[str, str], common_dir: str) -> list[str]:
    """The copies of one repository. Returns those that stay, since a command runs in them."""
    key = _key(os.path.realpath(common_dir))
    folders = [folder for folder in _folders(env) if os.path.basename(folder).startswith(f"{key}-")]
    for folder in folders:
        _remove_unless_in_use(folder)
    return [*filter(os.path.lexists, folders)]


def disk_use(env: Mapping[str, str], patience_s: float = 2.0) -> DiskUse:
    """Of the copies of all repositories. A file that is a hard link takes no space of its own."""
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


def _in(place: str) -> str:
    return f"{os.path.realpath(place)}/synapse-git-alone-{os.geteuid()}"


def _places(env: Mapping[str, str]) -> list[str]:
    return [place for place in (env.get("TMPDIR", ""), *_SYSTEM_PLACES) if place.startswith("/")]


def _top(env: Mapping[str, str]) -> str:
    """In a checkout, the copy would count as somebody's work, and tools would find that checkout's files above it."""
    for top in map(_in, _places(env)):
        if not any(layout.projects_around(top)):
            with suppress(OSError):
                os.makedirs(top, 0o700, exist_ok=True)
            if hub_process.owned_private(top) and os.access(top, os.W_OK):
                return top
    raise CheckoutError("there is no place for a private copy. Set TMPDIR to a writable directory outside the checkout")


def _folders(env: Mapping[str, str]) -> Iterator[str]:
    """Also those in the temporary directory that Claude Code gives to its sandbox."""
    parents = {env.get("CLAUDE_CODE_TMPDIR") or "/tmp", "/tmp"}  # noqa: S108 - the owner is checked
    of_sandbox = [f"{parent}/{name}" for parent in parents for name in ("", "claude", f"claude-{os.geteuid()}")]
    for top in filter(hub_process.owned_private, {*map(_in, [*_places(env), *of_sandbox])}):
        with suppress(OSError):
            yield from [f"{top}/{name}" for name in os.listdir(top)]


def _remove_unless_in_use(folder: str) -> None:
    with suppress(OSError), _locked(folder) as is_ours:
        if is_ours:
            mirror.remove(folder)


@contextmanager
def _locked(folder: str) -> Iterator[bool]:
    """False if somebody else has the lock, or has just removed the folder. Raises: OSError."""
    try:
        descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    except FileNotFoundError:
        yield False
        return
    try:
        yield files.lock(descriptor) and os.path.lexists(folder)
    finally:
        os.close(descriptor)
