"""Make files in a target directory equal to their sources, and touch only the files that differ.

The target is a directory that we manage, such as a private copy of a checkout. A command that ran there may have left
anything behind, including links into the original checkout. So no function here follows a link in the target, or writes
into an existing file. Every function may raise `OSError`.
"""

import os
import stat
from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import file_system, files

# Caches that tools keep among the dependencies. They are valid for one checkout only, so each checkout has its own.
CACHES = frozenset((".cache", ".vite", ".vite-temp", ".vitest", ".tmp", "__pycache__"))


class Rules(NamedTuple):
    """The options of `copy_tree`.

    Attributes:
        retarget: takes the path of a symlink in the source and the link's target. Returns the target for the copied
            link.
        rewrite: transforms the content of the files that contain absolute paths, such as the scripts in ``.bin``.
        on_entry: is called for each directory entry that is copied or checked.
        skipped: the names of entries that are neither copied nor removed.
        keeps_hard_links: if true, a file that already has several hard links is linked once more instead of copied.
    """

    retarget: Callable[[str, str], str]
    rewrite: Callable[[bytes], bytes]
    on_entry: Callable[[], None]
    skipped: frozenset[str] = CACHES
    keeps_hard_links: bool = False


def copy_tree(source: str, target: str, rules: Rules) -> None:
    """Mirror a directory of dependencies."""
    make_directory(target)
    with os.scandir(target) as listing:
        present = {entry.name: entry for entry in listing}
    with os.scandir(source) as listing:
        entries = [entry for entry in listing if entry.name not in rules.skipped]
    files_contain_paths = source.endswith(("/.bin", "/.bundle"))
    for entry in entries:
        rules.on_entry()
        path, existing = f"{target}/{entry.name}", present.pop(entry.name, None)
        try:
            if entry.is_symlink():
                put_link(path, rules.retarget(entry.path, os.readlink(entry.path)))
            elif entry.is_dir():
                copy_tree(entry.path, path, rules)
            elif not entry.is_file():
                remove(path)
            elif files_contain_paths or entry.name.startswith(".pnpm-workspace-state"):
                put_file(path, rules.rewrite(read(entry.path)), stat.S_IMODE(entry.stat().st_mode))
            elif not existing or _stamp(existing.stat(follow_symlinks=False)) != _stamp(entry.stat()):
                if existing:
                    remove(path)
                if not (rules.keeps_hard_links and _link_again(entry, path)):
                    _copy(entry.path, path, entry.stat())
        except FileNotFoundError, PermissionError:  # an installer is at work, or a sandbox denies it
            remove(path)
    for name in present.keys() - rules.skipped:
        remove(f"{target}/{name}")


def is_copy(source: str, target: str) -> bool:
    """Return true if `copy_file` has copied ``source`` to ``target``, and neither file has changed since."""
    status = os.stat(source)
    try:
        return _stamp(os.lstat(target)) == _stamp(status)
    except FileNotFoundError:
        return False


def copy_file(source: str, target: str) -> None:
    """Copy a file, unless the copy is up to date.

    The copy gets the source's modification time, by which the next call recognises it.
    """
    if not is_copy(source, target):
        remove(target)
        _copy(source, target, os.stat(source))


def put_file(target: str, content: bytes, permissions: int) -> bool:
    """Make ``target`` a file with this content and these permissions. Return true if it had to be written."""
    with suppress(OSError):
        if files.holds(target, content, permissions):
            return False
    remove(target)
    with open(target, "xb", opener=files.private) as file:
        file.write(content)
        os.fchmod(file.fileno(), permissions)
    return True


def put_link(path: str, target: str) -> None:
    with suppress(OSError):
        if os.readlink(path) == target:
            return
    remove(path)
    os.symlink(target, path)


def put_hard_link(path: str, source: str) -> None:
    """Make ``path`` a hard link to ``source``, or a copy if the file system has no hard links.

    Both paths must be in the target directory.
    """
    remove(path)
    try:
        os.link(source, path)
    except OSError:
        copy_file(source, path)


def read(path: str) -> bytes:
    """Return the whole content of a regular file."""
    return files.read(path, os.stat(path).st_size + 1)


def make_directory(path: str) -> None:
    if not is_directory(path):
        remove(path)
        os.mkdir(path)


def make_empty(path: str) -> None:
    """Make ``path`` an empty directory, whatever is there now."""
    make_directory(path)
    os.chmod(path, stat.S_IRWXU)
    for name in os.listdir(path):
        remove(f"{path}/{name}")


def make_parents(root: str, path: str) -> str:
    """Make each parent of the relative ``path`` a real directory, not a symlink. Return the full path."""
    for name in path.split("/")[:-1]:
        root = f"{root}/{name}"
        make_directory(root)
    return f"{root}/{os.path.basename(path)}"


def is_directory(path: str) -> bool:
    status = files.stat_or_none(path, follow_symlinks=False)
    return status is not None and stat.S_ISDIR(status.st_mode)


def remove(path: str) -> None:
    """Remove whatever is at ``path``, even read-only directories such as Go's modules."""
    if not is_directory(path):
        files.unlink_if_present(path)
        return
    make_empty(path)
    os.rmdir(path)


def remove_below(root: str, path: str) -> None:
    """Remove the relative ``path`` below ``root``. Like Git, also remove the directories that this leaves empty."""
    names = path.split("/")
    parents = ["/".join([root, *names[:depth]]) for depth in range(1, len(names))]
    if all(map(is_directory, parents)):
        remove(f"{root}/{path}")
        with suppress(OSError):
            for parent in reversed(parents):
                os.rmdir(parent)


def _stamp(status: os.stat_result) -> tuple[int, int, int]:
    return status.st_mode, status.st_size, status.st_mtime_ns


def _link_again(entry: os.DirEntry[str], target: str) -> bool:
    """Hard-link ``target`` to a file that already has several links, and return true on success.

    Return false if the file has a single link, or if linking fails, as it does across mounts.
    """
    if entry.stat().st_nlink < 2:
        return False
    try:
        os.link(entry.path, target)
    except OSError:
        return False
    return True


def _copy(source: str, target: str, status: os.stat_result) -> None:
    file_system.clone(source, target)
    os.chmod(target, stat.S_IMODE(status.st_mode))
    os.utime(target, ns=(status.st_atime_ns, status.st_mtime_ns))
