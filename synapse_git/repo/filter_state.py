"""Share what a Git filter keeps in one worktree's git dir. git-crypt looks for its keys only there."""

from __future__ import annotations

import os
from contextlib import suppress

from synapse_git.base import layout

_KEYS = "git-crypt"


def keys_of(git_dir: str) -> str:
    """Find the directory of keys for a new worktree or copy; '' if there is none."""
    # The main checkout's come first, since a linked worktree may be removed.
    for folder in (layout.common_dir(git_dir), git_dir):
        if os.path.isdir(f"{folder}/{_KEYS}"):
            return os.path.realpath(f"{folder}/{_KEYS}")
    return ""


def share(git_dir: str, new_git_dir: str) -> None:
    """Link the keys into another git dir. A copy of them would outlast `git-crypt lock`. Raises: OSError."""
    if keys := keys_of(git_dir):
        with suppress(FileExistsError):
            os.symlink(os.path.relpath(keys, os.path.realpath(new_git_dir)), f"{new_git_dir}/{_KEYS}")
