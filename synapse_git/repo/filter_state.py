"""Make git-crypt's keys available in a new worktree or a copy of a checkout.

git-crypt is a Git filter that encrypts files. It looks for its keys only in the git dir of the current worktree, and a
new git dir has none.
"""

import os
import re
import shlex
from contextlib import suppress

from synapse_git.base import layout
from synapse_git.repo import git_config

_KEYS = "git-crypt"
_COMMANDS = re.compile(r"(filter|diff)\.git-crypt.*\.(smudge|clean|textconv)")


def _keys_of(git_dir: str) -> str:
    """Return the directory of keys that a new worktree or copy should use, or '' if there is none."""
    # Prefer the main checkout's keys, since a linked worktree may be removed later.
    for folder in (layout.common_dir(git_dir), git_dir):
        if os.path.isdir(f"{folder}/{_KEYS}"):
            return f"{os.path.realpath(folder)}/{_KEYS}"
    return ""


def share(git_dir: str, new_git_dir: str) -> None:
    """Link the keys into another git dir. Raises: OSError.

    The keys are not copied, because a copy would survive `git-crypt lock`.
    """
    if keys := _keys_of(git_dir):
        with suppress(FileExistsError):
            os.symlink(os.path.relpath(keys, os.path.realpath(new_git_dir)), f"{new_git_dir}/{_KEYS}")


def settings_for_new_worktree(git_dir: str) -> dict[str, str]:
    """Return Git settings that let git-crypt find its keys during `git worktree add`.

    That command runs the filter before `share` can link the keys into the new git dir. Raises: CheckoutError.
    """
    keys = _keys_of(git_dir)
    if not keys:
        return {}
    prefix = f"GIT_DIR={shlex.quote(os.path.dirname(keys))}"
    entries = git_config.cached(git_dir).entries
    return {entry.key: f"{prefix} {entry.value}" for entry in entries if _COMMANDS.fullmatch(entry.key)}
