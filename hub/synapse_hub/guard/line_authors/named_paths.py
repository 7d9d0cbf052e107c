"""Turn the absolute paths that a tool call names into the paths that the edit history knows."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence

from synapse_git.base import repo_paths
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors import real_directories
from synapse_hub.watch.repository_history import RepositoryHistory


def resolved(paths: Sequence[str]) -> list[str]:
    """Each path with the links above it resolved; and where it is a link itself, also the file that it leads to."""
    itself = (os.path.join(real_directories.of(os.path.dirname(path)), os.path.basename(path)) for path in paths)
    return [*dict.fromkeys([*itself, *(os.path.realpath(path) for path in paths if os.path.islink(path))])]


def files_in(history: RepositoryHistory, here: Checkout, paths: Sequence[str]) -> list[str]:
    """Those of the absolute ``paths`` that lie in ``here``, as Git calls them there."""
    watched = history.checkout(here)
    files = relative(watched.root, resolved(paths))
    return [watched.recorder.tree.spelled(path) for path in files] if here.folds() else files


def relative(root: str, paths: Iterable[str]) -> list[str]:
    """Those of the `resolved` ``paths`` that lie below ``root`` and outside of a git dir, relative to it."""
    inside = (
        repo_paths.from_bytes(os.fsencode(path[len(root) + 1 :])) for path in paths if path.startswith(root + "/")
    )
    return [path for path in inside if path and ".git" not in path.split("/")]


def is_same(here: Checkout, typed: str, full: str) -> bool:
    """Does the absolute path ``typed`` lead to the file ``full`` of ``here``, whose links are resolved?"""
    return here.fold(full) in map(here.fold, resolved([os.path.normpath(typed)]))
