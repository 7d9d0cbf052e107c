"""Share what a Git filter keeps in one worktree's git dir. git-crypt looks for its keys only there."""

from __future__ import annotations

import os
import re
import shlex
from contextlib import suppress

from synapse_git.base import layout
from synapse_git.repo import git_config

_KEYS = "git-crypt"
_COMMANDS = re.compile(r"(filter|diff)\.git-crypt.*\.(smudge|clean|textconv)")


def _keys_of(git_dir: str) -> str:
    """Find the directory of keys for a new worktree or copy; '' if there is none."""
    # The main checkout's come first, since a linked worktree may be removed.
    for folder in (layout.common_dir(git_dir), git_dir):
        if os.path.isdir(f"{folder}/{_KEYS}"):
            return f"{os.path.realpath(folder)}/{_KEYS}"
    return ""


def share(git_dir: str, new_git_dir: str) -> None:
    """Link the keys into another git dir. A copy of them would outlast `git-crypt lock`. Raises: OSError."""
    if keys := _keys_of(git_dir):
        with suppress(FileExistsError):
            os.symlink(os.path.relpath(keys, os.path.realpath(new_git_dir)), f"{new_git_dir}/{_KEYS}")


def settings_for_new_worktree(git_dir: str) -> dict[str, str]:
    """Lead the filter to the keys during `git worktree add`, before `share` can. Raises: CheckoutError."""
    keys = _keys_of(git_dir)
    if not keys:
        return {}
    prefix = f"GIT_DIR={shlex.quote(os.path.dirname(keys))}"
    entries = git_config.cached(git_dir).entries
    return {entry.key: f"{prefix} {entry.value}" for entry in entries if _COMMANDS.fullmatch(entry.key)}
