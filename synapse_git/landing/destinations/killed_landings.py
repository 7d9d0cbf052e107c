"""Look for the journal of a landing that was killed. Every command does, so this imports little."""

from __future__ import annotations

import os
from collections.abc import Mapping

from synapse_git.base import files
from synapse_git.base.constants import LANDING_JOURNAL, LANDING_TRANSACTION
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import checkout


def has_journal(git_dir: str) -> bool:
    return os.path.lexists(f"{git_dir}/{LANDING_JOURNAL}")


def has_leftovers(git_dir: str) -> bool:
    """May a landing have left changed files or locks?"""
    return has_journal(git_dir) or os.path.lexists(f"{git_dir}/{LANDING_TRANSACTION}")


def resolve_around(directory: str, env: Mapping[str, str]) -> str:
    """Finish or take back a killed landing in the checkout around ``directory``. Returns a warning, or ''."""
    root = checkout.root_around(directory)
    if not root or not has_leftovers(checkout.at(root)):
        return ""
    from synapse_git.landing.destinations import half_moves
    from synapse_git.landing.model import state

    try:
        if files.is_locked(state.folder(checkout.find(root, env))):  # it still runs, and we may be one of its hooks
            return ""
        return half_moves.resolve_after_kill(root, env, is_attended=True)
    except (CheckoutError, OSError) as error:
        return f"an unfinished landing cannot be taken back: {error}"
