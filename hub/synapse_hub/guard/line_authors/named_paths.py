"""Turn the absolute paths that a tool call names into the paths that the edit history knows."""

import os
from collections.abc import Iterable, Sequence

from synapse_git.base import repo_paths
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors import real_directories
from synapse_hub.watch.repository_history import RepositoryHistory


def resolved(paths: Sequence[str]) -> list[str]:
    """Return each path with the symlinks in its directories resolved.

    If a path is itself a symlink, add its target too.
    """
    itself = (os.path.join(real_directories.of(os.path.dirname(path)), os.path.basename(path)) for path in paths)
    return [*dict.fromkeys([*itself, *(os.path.realpath(path) for path in paths if os.path.islink(path))])]


def encoded(paths: Sequence[str]) -> tuple[bytes, ...]:
    """Return the `resolved` paths in the form that the edit history stores."""
    return tuple(map(os.fsencode, resolved(paths)))


def files_in(history: RepositoryHistory, here: Checkout, paths: Sequence[str]) -> list[str]:
    """Return the absolute ``paths`` that are inside ``here``, converted to the relative names that Git uses there."""
    watched = history.checkout(here)
    files = relative(watched.root, resolved(paths))
    # If the file system ignores case or Unicode composition, a call may spell a name differently than Git does.
    return [watched.recorder.tree.spelled(path) for path in files] if here.folds() else files


def relative(root: str, paths: Iterable[str]) -> list[str]:
    """Make ``paths`` relative to ``root``, leaving out those outside of it or inside a git dir.

    The paths must already have gone through `resolved`.
    """
    inside = (
        repo_paths.from_bytes(os.fsencode(path[len(root) + 1 :])) for path in paths if path.startswith(root + "/")
    )
    return [path for path in inside if path and ".git" not in path.split("/")]


def is_same(here: Checkout, full: str, directory: str, typed: str) -> bool:
    """Return true if the path ``typed``, as a tool call wrote it, leads to the file ``full`` in ``here``.

    A relative path starts at ``directory``. ``full`` must have its symlinks resolved.
    """
    absolute = os.path.join(directory, os.path.expanduser(typed))
    return here.fold(full) in map(here.fold, resolved([os.path.normpath(absolute)]))
