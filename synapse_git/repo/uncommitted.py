"""Helpers for inspecting a worktree without side effects, and for naming its files on Git's command line."""

import os
import re
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress

from synapse_git.base import repo_paths, texts
from synapse_git.repo import git

# A path that needs no `literal` magic in a pathspec.
_PLAIN_PATH = re.compile(r"[\w.][\w./@+-]*")
# How many paths one command line may name.
_MOST_SPECS = 500


def specs(paths: Collection[str]) -> list[str]:
    """Return literal pathspecs for ``paths``.

    If there are too many for one command line, return no pathspecs, which makes Git consider all files.
    """
    if len(paths) > _MOST_SPECS:
        return []
    return [f":(top,literal){os.fsdecode(repo_paths.to_bytes(path))}" for path in paths]


def add_arguments(paths: Iterable[str]) -> str:
    """Return the arguments of a ``git add`` for exactly these files, quoted for printing.

    The command works in any folder of the worktree.
    """
    pathspecs = (f":/{path}" if _PLAIN_PATH.fullmatch(path) else f":(top,literal){path}" for path in paths)
    return " ".join(["add", *map(texts.shell, pathspecs)])


def ask(root: str, arguments: Sequence[str]) -> bytes:
    """Return Git's output for the worktree at ``root``. Git takes no lock, runs no hook and fetches nothing.

    Raises: CheckoutError.
    """
    return git.start(git.offline(root), *arguments).result()


def changed_files(root: str, under: Collection[str] = ()) -> list[str]:
    """List the changed and untracked files of the worktree at ``root``. See `specs` for ``under``.

    Raises: CheckoutError.
    """
    status = ["status", "--porcelain", "-z", "--no-renames", "--untracked-files=all", "--", *specs(under)]
    # Each entry begins with two status letters and a space.
    return [entry[3:] for entry in git.fields(ask(root, status))]


def directory_changed_at(full: bytes) -> float:
    """Estimate when the file at the path ``full`` was deleted, in Unix seconds.

    The only evidence is the modification time of the nearest parent directory that still exists.
    """
    while full := os.path.dirname(full):
        with suppress(OSError):
            return os.stat(full).st_mtime
    return 0.0
