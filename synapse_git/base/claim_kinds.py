"""How a claim came about. The prefix of its task's id stores that, so hubs of all releases agree on it."""

from __future__ import annotations

from enum import Enum

from synapse_git.base import constants


class ClaimKind(Enum):
    """The kinds of claims, each with its prefix."""

    # Somebody asked for it, with `claim` or `run`.
    EXPLICIT = ""
    # An edit took it.
    AUTOMATIC = constants.AUTOMATIC
    # It holds a name while a command runs.
    COMMAND = constants.COMMAND
    # It holds a worktree while its branch lands.
    LANDING = constants.LANDING

    @staticmethod
    def of(task_id: str) -> ClaimKind:
        """Tell the kind of the claim on this task."""
        word, colon, _ = task_id.partition(":")
        return _BY_PREFIX.get(word + colon, ClaimKind.EXPLICIT)


_BY_PREFIX = {kind.value: kind for kind in ClaimKind}
