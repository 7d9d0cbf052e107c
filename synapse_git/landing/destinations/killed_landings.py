"""Detect a `land` command that was killed while it was updating a checkout, from the files that it left behind.

Every command runs this check, so this module imports as little as possible.
"""

import os
from collections.abc import Mapping

from synapse_git.base import files
from synapse_git.base.constants import LANDING_JOURNAL, LANDING_TRANSACTION
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import checkout
lazy from synapse_git.landing.destinations import half_moves
lazy from synapse_git.landing.model import state


def has_journal(git_dir: str) -> bool:
    return os.path.lexists(f"{git_dir}/{LANDING_JOURNAL}")


def has_leftovers(git_dir: str) -> bool:
    """Return true if a landing may have left changed files or locks behind."""
    return has_journal(git_dir) or os.path.lexists(f"{git_dir}/{LANDING_TRANSACTION}")


def resolve_around(directory: str, env: Mapping[str, str]) -> str:
    """Finish or undo a killed landing in the checkout that contains ``directory``. Return a warning, or ''."""
    root = checkout.root_around(directory)
    if not root or not has_leftovers(checkout.at(root)):
        return ""
    try:
        # If the lock is held, the landing is still running. This command may even be running in one of its hooks.
        if files.is_locked(state.folder(checkout.find(root, env))):
            return ""
        return half_moves.resolve_after_kill(root, env, is_attended=True)
    except (CheckoutError, OSError) as error:
        return f"an unfinished landing cannot be taken back: {error}"
