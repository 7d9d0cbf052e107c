"""Create private temporary directories outside the checkout.

This avoids `tempfile` and `shutil`, because importing them would make `synapse-git diff` 5 % slower.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache

from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.history.recording.checkout.working_tree import WorkingTree

_PREFIX = "synapse-git-"


def process_token() -> str:
    """Return the random string that identifies this process in the names of its temporary files.

    A PID would not be unique, because each sandbox numbers its processes from 1.
    """
    return _token(os.getpid())


@cache
def _token(_pid: int) -> str:
    """Return one random string for each PID, so that a forked child gets its own."""
    return os.urandom(4).hex()


@contextmanager
def scratch_directory(tree: WorkingTree) -> Iterator[str]:
    """Yield the absolute path of a new temporary directory, and delete it afterwards. Raises: CheckoutError."""
    folder = _create(tree)
    try:
        yield folder
    finally:
        with suppress(OSError):
            _delete(folder)


def remove_all(tree: WorkingTree, token: str) -> None:
    """Delete the directories left by the killed process whose `process_token` was ``token``."""
    for place in _places(tree):
        with suppress(OSError):
            for entry in list(os.scandir(place)):
                if entry.name.startswith(f"{_PREFIX}{token}-") and entry.is_dir(follow_symlinks=False):
                    _delete(entry.path)


def _places(tree: WorkingTree) -> list[str]:
    """Return the directories in which to try creating a temporary directory, best first.

    Skip a directory inside the checkout, where our files would count as somebody's uncommitted changes. The git dir
    comes last, for a sandbox in which nothing else is writable.
    """
    usual = (os.path.realpath(place) for place in (os.environ.get("TMPDIR"), "/tmp") if place)  # noqa: S108 - a new name
    return [*(place for place in usual if not repo_paths.covers(tree.root, place)), tree.git_dir]


def _create(tree: WorkingTree) -> str:
    for place in _places(tree):
        folder = f"{place}/{_PREFIX}{process_token()}-{os.urandom(8).hex()}"
        with suppress(OSError):
            os.mkdir(folder, 0o700)
            return folder
    raise CheckoutError("cannot create a temporary directory. Set TMPDIR to a writable one outside the checkout")


def _delete(folder: str) -> None:
    for entry in list(os.scandir(folder)):
        if entry.is_dir(follow_symlinks=False):
            _delete(entry.path)
        else:
            os.unlink(entry.path)
    os.rmdir(folder)
