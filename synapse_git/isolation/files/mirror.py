"""Make files in a directory of ours equal to others, and touch only those that differ.

A command may have left anything in that directory, also links into the original. So nothing here follows a link in
the target, or writes into an existing file. Every function may raise `OSError`.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import file_system, files

# What tools keep among the dependencies for one checkout. Each checkout has its own.
CACHES = frozenset((".cache", ".vite", ".vite-temp", ".vitest", ".tmp", "__pycache__"))


class Rules(NamedTuple):
    """How `copy_tree` treats what it finds.

    ``retarget``: from the path of a link in the source and its target there, the target that it gets.
    ``rewrite``: for the files that name absolute paths. ``on_entry`` is called for each entry. ``skipped``: names.
    ``keeps_hard_links``: a file that has several names gets one more instead of a copy.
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
    names_paths = source.endswith(("/.bin", "/.bundle"))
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
            elif names_paths or entry.name.startswith(".pnpm-workspace-state"):
                put_file(path, rules.rewrite(read(entry.path)), stat.S_IMODE(entry.stat().st_mode))
            elif not existing or _stamp(existing.stat(follow_symlinks=False)) != _stamp(entry.stat()):
                if existing:
                    remove(path)
                if not (rules.keeps_hard_links and _link_again(entry, path)):
                    _copy(entry.path, path, entry.stat())
        except (FileNotFoundError, PermissionError):  # an installer is at work, or a sandbox denies it
            remove(path)
    for name in present.keys() - rules.skipped:
        remove(f"{target}/{name}")


def is_copy(source: str, target: str) -> bool:
    """Is ``target`` as `copy_file` has made it, and ``source`` unchanged since?"""
    status = os.stat(source)
    try:
        return _stamp(os.lstat(target)) == _stamp(status)
    except FileNotFoundError:
        return False


def copy_file(source: str, target: str) -> None:
    """It keeps its modification time, by which the next call knows it."""
    if not is_copy(source, target):
        remove(target)
        _copy(source, target, os.stat(source))


def put_file(target: str, content: bytes, permissions: int) -> bool:
    """Returns whether it had to be written."""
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
    """Both are in our directory. Where the file system has no hard links, it is a copy."""
    remove(path)
    try:
        os.link(source, path)
    except OSError:
        copy_file(source, path)


def read(path: str) -> bytes:
    """All of a regular file."""
    return files.read(path, os.stat(path).st_size + 1)


def make_directory(path: str) -> None:
    if not is_directory(path):
        remove(path)
        os.mkdir(path)


def make_empty(path: str) -> None:
    """Have an empty directory there."""
    make_directory(path)
    os.chmod(path, stat.S_IRWXU)
    for name in os.listdir(path):
        remove(f"{path}/{name}")


def make_parents(root: str, path: str) -> str:
    """Have real directories above the relative ``path``. Returns its full path."""
    for name in path.split("/")[:-1]:
        root = f"{root}/{name}"
        make_directory(root)
    return f"{root}/{os.path.basename(path)}"


def is_directory(path: str) -> bool:
    try:
        return stat.S_ISDIR(os.lstat(path).st_mode)
    except OSError:
        return False


def remove(path: str) -> None:
    """Have nothing there. Read-only directories, such as Go's modules, go too."""
    if not is_directory(path):
        with suppress(FileNotFoundError):
            os.unlink(path)
        return
    make_empty(path)
    os.rmdir(path)


def remove_below(root: str, path: str) -> None:
    """`remove` for a relative path. Like Git, it also removes the directories that this leaves empty."""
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
    """False for a file with a single name, and across mounts."""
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
