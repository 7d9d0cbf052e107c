"""Foresee which files ``git sparse-checkout`` deletes, and express that as a ``git clean``.

In cone mode, Git removes each tracked directory outside the cone, with the ignored files in it. Its ``clean`` also
removes those that have untracked files. Without a cone, only unchanged tracked files leave.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from synapse_git.base import layout
from synapse_git.repo import git
from synapse_hub.guard.rules.model import pathspecs
from synapse_hub.shell.model.effects import Cleans, Sparsifies


class _Sparsity(NamedTuple):
    """``directories``: the cone, relative to the checkout's top."""

    is_on: bool = False
    is_cone: bool = True
    directories: frozenset[str] = frozenset()


class SparseCheckouts:
    """Follows the cone of each checkout through one command line."""

    def __init__(self) -> None:
        self._by_root: dict[str, _Sparsity] = {}

    def apply(self, directory: str, effect: Sparsifies, *, may_be_tidier: bool) -> Iterator[Cleans]:
        """``may_be_tidier``: the line may by then have put away what keeps a directory. Raises: CheckoutError."""
        if not os.path.isdir(directory) or not layout.is_below_guard(directory):
            return
        directory = os.path.realpath(directory)
        root = layout.root_around(directory)
        before = self._by_root.get(root) or _read(root)
        after = _changed(before, effect, os.path.relpath(directory, root))
        self._by_root[root] = after
        if not (after.is_on and after.is_cone):
            return
        modified: set[str] = set()
        untracked: set[str] = set()
        if not may_be_tidier:
            modified = _files(root, "--modified") - _files(root, "--deleted")
            if effect.verb != "clean":
                untracked = _files(root, "--others", "--exclude-standard")
        if removed := _outside(root, after.directories, modified) - _parents(untracked):
            which = "-x" if effect.verb == "clean" else "-X"
            specs = [f":(top,literal){path}/" for path in sorted(removed)]
            yield Cleans(("-d", which, "-f", "-f", "--", *specs), spelled_out=False)


def _read(root: str) -> _Sparsity:
    if not _is_set(root, "core.sparseCheckout"):
        return _Sparsity()
    listed = git.output(root, "-c", "core.quotePath=false", "sparse-checkout", "list")
    directories = frozenset(map(pathspecs.unquoted, listed.split("\n")))
    return _Sparsity(True, _is_set(root, "core.sparseCheckoutCone"), directories)


def _is_set(root: str, key: str) -> bool:
    return git.output(root, "config", "--type=bool", key, ok=(0, 1)) == "true"


def _changed(before: _Sparsity, effect: Sparsifies, prefix: str) -> _Sparsity:
    """``prefix``: where in the checkout the command runs."""
    if effect.verb == "disable":
        return _Sparsity()
    directories = {os.path.normpath(f"{prefix}/{typed}") for typed in effect.directories}
    if effect.verb != "set":
        directories |= before.directories
    is_cone = before.is_cone if effect.cone is None else effect.cone
    return _Sparsity(before.is_on or effect.verb in ("init", "set"), is_cone, frozenset(directories))


def _outside(root: str, cone: frozenset[str], modified: set[str]) -> set[str]:
    """The topmost tracked directories on the disk that have no part of the cone, and no modified file."""
    staying = _parents([*cone, *modified])
    found = set()
    for path in _parents(_files(root, "--cached")) - staying:
        above = _parents([path])
        if above <= staying and cone.isdisjoint([path, *above]) and os.path.isdir(f"{root}/{path}"):
            found.add(path)
    return found


def _parents(paths: Iterable[str]) -> set[str]:
    """All directories that contain one of ``paths``, except the checkout's top."""
    found = set()
    for path in paths:
        parent = os.path.dirname(path)
        while parent and parent not in found:
            found.add(parent)
            parent = os.path.dirname(parent)
    return found


def _files(root: str, *options: str) -> set[str]:
    return set(git.output(root, "ls-files", "-z", *options).split("\0")[:-1])
