"""Ask Git about a worktree without side effects: no lock, no hook, no fetch."""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress

from synapse_git.base import repo_paths, texts
from synapse_git.repo import git

# Paths that are named on one command line.
_PLAIN_PATH = re.compile(r"[\w.][\w./@+-]*")
_MOST_SPECS = 500


def specs(paths: Collection[str]) -> list[str]:
    """``paths`` as Git's command line takes them; none where they are too many for one, which means all."""
    if len(paths) > _MOST_SPECS:
        return []
    return [f":(top,literal){os.fsdecode(repo_paths.to_bytes(path))}" for path in paths]


def add_arguments(paths: Iterable[str]) -> str:
    """Spell the arguments of a printed ``git add`` for exactly these files. It works in any folder of the worktree."""
    pathspecs = (f":/{path}" if _PLAIN_PATH.fullmatch(path) else f":(top,literal){path}" for path in paths)
    return " ".join(["add", *map(texts.shell, pathspecs)])


def ask(root: str, arguments: Sequence[str]) -> bytes:
    """What Git says about the worktree at ``root``, of which it runs no hook. Raises: CheckoutError."""
    return git.start(git.offline(root), *arguments).result()


def directory_changed_at(full: bytes) -> float:
    """When the nearest directory changed that a missing file was in: nothing else tells since when it is gone."""
    while full := os.path.dirname(full):
        with suppress(OSError):
            return os.stat(full).st_mtime
    return 0.0
