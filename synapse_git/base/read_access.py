"""Decide whether this process may read a path in a worktree.

The hub (our background server) stores copies of files, and runs outside any sandbox. If a sandbox hides a file from an
agent, a command must not give the agent a stored copy of it. So commands check here first.

A sandbox on macOS denies access with an error. A sandbox on Linux mounts something over the path: /dev/null or a
placeholder over a file, and an empty tmpfs over a directory.
"""

import os
import re
import stat
from collections.abc import Mapping
from contextlib import suppress
from functools import cached_property
from typing import NamedTuple

from synapse_git.base import files, hub_process, os_paths, repo_paths, texts
from synapse_git.base.errors import CheckoutError

_MAX_FDINFO_BYTES = 4096


class _Mount(NamedTuple):
    """One mount: the directory or file ``source`` of a file system appears at the path ``point``."""

    device: str
    source: str
    point: str
    file_system: str


class _Location(NamedTuple):
    """The real location of a path, with all mounts resolved. ``path`` starts at the root of its file system."""

    device: str
    file_system: str
    path: str


class ReadAccess:
    """A checker for the files of one repository. ``common_dir`` is its shared git dir, or '' if that is gone."""

    def __init__(self, env: Mapping[str, str], common_dir: str) -> None:
        self._env = env
        self._common_dir = common_dir

    @cached_property
    def in_sandbox(self) -> bool:
        """True if this process seems to run in a sandbox, because it cannot write to one of the hub's directories."""
        folders = hub_process.state_dir(self._env), hub_process.data_dir(self._env)
        return any(os.path.isdir(folder) and not os.access(folder, os.W_OK) for folder in folders)

    def allows(self, root: str, path: str) -> bool:
        """Return true if this process may read ``path``. For a missing path, check the nearest directory above it.

        ``path`` is relative to ``root``, and ``root`` must contain no symbolic links.
        """
        full = os_paths.full(root, path)
        try:
            _open_nearest(full)
            # Outside a sandbox, a mount in a worktree is the user's own, and the hub sees it too.
            return not (self.in_sandbox and self._is_masked(root, full))
        except PermissionError:
            return False

    def check(self, root: str, path: str) -> None:
        """Raise CheckoutError unless this process may read ``path``."""
        if not self.allows(root, path):
            raise CheckoutError(f"{repo_paths.show(path)} cannot be read here, so neither can its copies. {self.fix}")

    @property
    def fix(self) -> str:
        """The advice on what to do about a path that cannot be read."""
        return texts.outside_sandbox() if self.in_sandbox else "Check the permissions, also of the directories above"

    def _is_masked(self, root: str, full: str) -> bool:
        """Return true if a mount hides the path ``full``, or the whole worktree at ``root``."""
        worktree, file = self._locate(root), self._locate(full)
        if worktree is None or file is None:
            return False
        # The file is hidden if it is not where the worktree's location says that it should be. A mount alone proves
        # nothing: sandboxes also mount paths onto themselves, to make them read-only or writable.
        expected = worktree._replace(path=os.path.normpath(f"{worktree.path}/{os.path.relpath(full, root)}"))
        if file != expected:
            return True
        if os.path.lexists(f"{root}/.git") or worktree.file_system != "tmpfs":
            return False
        # The worktree is on a tmpfs and has no `.git`, so a sandbox has probably mounted an empty tmpfs over it. But if
        # the repository is on the same tmpfs, the worktree was simply removed.
        repository = self._locate(os.path.realpath(self._common_dir)) if self._common_dir else None
        return repository is None or repository.device != worktree.device

    def _locate(self, full: str) -> _Location | None:
        """Return the real location of ``full``, or None if unknown, as on systems without Linux's mount table."""
        if not self._mounts:
            return None
        for existing in _upwards(full):
            with suppress(FileNotFoundError, NotADirectoryError):
                mount = self._mounts.get(_mount_id(existing))
                if mount is None:
                    break
                path = os.path.normpath(os.path.join(mount.source, os.path.relpath(full, mount.point)))
                return _Location(mount.device, mount.file_system, path)
        return None

    @cached_property
    def _mounts(self) -> dict[bytes, _Mount]:
        """The mounts that this process sees, by mount id."""
        mounts = {}
        with suppress(OSError), open("/proc/self/mountinfo", "rb") as table:
            for line in table:
                mount_id, _, device, source, point, *rest = line.split(b" ")
                file_system = rest[rest.index(b"-") + 1]
                mounts[mount_id] = _Mount(*map(_unescaped, (device, source, point, file_system)))
        return mounts


def _upwards(full: str) -> list[str]:
    return [path or "/" for path in repo_paths.upwards(full)]


def _open_nearest(full: str) -> None:
    """Try to open ``full`` or, if it is missing, the nearest directory above it.

    Raises:
        PermissionError: if access is denied, or if the path is a character device such as /dev/null.
    """
    for path in _upwards(full):
        try:
            mode = os.lstat(path).st_mode
            if stat.S_ISCHR(mode):
                raise PermissionError(path)
            if stat.S_ISREG(mode) or stat.S_ISDIR(mode):
                os.close(os.open(path, os.O_RDONLY | os.O_NONBLOCK))
        except PermissionError:
            raise
        except OSError:
            continue
        return


def _mount_id(path: str) -> bytes:
    descriptor = os.open(path, getattr(os, "O_PATH", 0) | os.O_NOFOLLOW)
    try:
        match = re.search(rb"mnt_id:\s*(\d+)", files.read(f"/proc/self/fdinfo/{descriptor}", _MAX_FDINFO_BYTES))
    finally:
        os.close(descriptor)
    return match[1] if match else b""


def _unescaped(field: bytes) -> str:
    return os.fsdecode(re.sub(rb"\\([0-7]{3})", lambda match: bytes([int(match[1], 8)]), field))
