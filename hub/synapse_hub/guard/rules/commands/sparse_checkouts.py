"""Predict which files ``git sparse-checkout`` deletes, and express that as an equivalent ``git clean``.

In cone mode, Git removes each tracked directory outside the cone, including the ignored files in it. ``git
sparse-checkout clean`` also removes directories that have untracked files. Outside cone mode, only unchanged tracked
files are removed, so nothing can be lost.
"""

import os
from collections.abc import Iterator
from typing import NamedTuple

from synapse_git.base import layout
from synapse_git.history.recording.checkout.working_tree import directories_above
from synapse_git.repo import git
from synapse_git.views import patch_paths
from synapse_hub.shell.model.effects import Cleans, Sparsifies


class _Sparsity(NamedTuple):
    """The sparse-checkout state of a checkout. ``directories`` is the cone, relative to the checkout's root."""

    is_on: bool = False
    is_cone: bool = True
    directories: frozenset[str] = frozenset()


class SparseCheckouts:
    """Tracks the cone of each checkout through the commands of one command line."""

    def __init__(self) -> None:
        self._by_root: dict[str, _Sparsity] = {}

    def apply(self, directory: str, effect: Sparsifies, *, may_be_tidier: bool) -> Iterator[Cleans]:
        """Update the tracked cone, and yield a ``git clean`` of the directories that Git would remove.

        Git keeps a directory that has modified files or, except with ``sparse-checkout clean``, untracked files.
        ``may_be_tidier`` means that earlier commands may have committed or removed those files, so that Git may remove
        the directory after all. Raises: CheckoutError.
        """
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
        if removed := _outside(root, after.directories, modified) - directories_above(untracked):
            ignored_option = "-x" if effect.verb == "clean" else "-X"
            specs = [f":(top,literal){path}/" for path in sorted(removed)]
            yield Cleans(("-d", ignored_option, "-f", "-f", "--", *specs), spelled_out=False)


def _read(root: str) -> _Sparsity:
    if not _is_set(root, "core.sparseCheckout"):
        return _Sparsity()
    listed = git.output(root, "-c", "core.quotePath=false", "sparse-checkout", "list")
    directories = frozenset(map(patch_paths.unquoted, listed.split("\n")))
    return _Sparsity(True, _is_set(root, "core.sparseCheckoutCone"), directories)


def _is_set(root: str, key: str) -> bool:
    return git.output(root, "config", "--type=bool", key, ok=(0, 1)) == "true"


def _changed(before: _Sparsity, effect: Sparsifies, prefix: str) -> _Sparsity:
    """Return the state after ``effect``. ``prefix`` is the command's directory, relative to the checkout's root."""
    if effect.verb == "disable":
        return _Sparsity()
    directories = {os.path.normpath(f"{prefix}/{argument}") for argument in effect.directories}
    if effect.verb != "set":
        directories |= before.directories
    is_cone = before.is_cone if effect.cone is None else effect.cone
    return _Sparsity(before.is_on or effect.verb in ("init", "set"), is_cone, frozenset(directories))


def _outside(root: str, cone: frozenset[str], modified: set[str]) -> set[str]:
    """Return the topmost tracked directories on disk that contain no part of the cone, and no modified file."""
    staying = directories_above([*cone, *modified])
    outside = set()
    for path in directories_above(_files(root, "--cached")) - staying:
        ancestors = directories_above([path])
        if ancestors <= staying and cone.isdisjoint([path, *ancestors]) and os.path.isdir(f"{root}/{path}"):
            outside.add(path)
    return outside


def _files(root: str, *options: str) -> set[str]:
    return set(git.output(root, "ls-files", "-z", *options).split("\0")[:-1])
