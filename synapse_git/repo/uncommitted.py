"""Ask Git about a worktree without side effects: no lock, no hook, no fetch."""

from __future__ import annotations

import os
from collections.abc import Collection, Sequence
from contextlib import suppress

from synapse_git.base import repo_paths
from synapse_git.repo import git

# Paths that are named on one command line.
_MOST_SPECS = 500


def specs(paths: Collection[str]) -> list[str]:
    """``paths`` as Git's command line takes them; none where they are too many for one, which means all."""
    if len(paths) > _MOST_SPECS:
        return []
    return [f":(top,literal){os.fsdecode(repo_paths.to_bytes(path))}" for path in paths]


def ask(root: str, arguments: Sequence[str]) -> bytes:
    """What Git says about the worktree at ``root``, of which it runs no hook. Raises: CheckoutError."""
    return git.start(git.offline(root), *arguments).result()


def directory_changed_at(full: bytes) -> float:
    """When the nearest directory changed that a missing file was in: nothing else tells since when it is gone."""
    while full := os.path.dirname(full):
        with suppress(OSError):
            return os.stat(full).st_mtime
    return 0.0
