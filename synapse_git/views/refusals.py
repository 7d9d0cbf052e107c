"""Interpret the refusals in the hub's journal.

One refused tool call can leave two events. The first says that somebody else's claim (a lock on paths or names) was in
the way. The second comes from the rule that then refused the call.
"""

from collections.abc import Iterable

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import NAMES_TREE

_SAME_CALL_S = 1.0


def is_wait(worktree: str, task_id: str) -> bool:
    """Return true if a refused claim only means that a command, such as `land`, now waits in the queue for a name."""
    # A claim on a name, rather than on files, has the pseudo-worktree `NAMES_TREE`.
    return worktree == NAMES_TREE and ClaimKind.of(task_id) is ClaimKind.COMMAND


def is_same_call(seconds_later: float, holders: Iterable[str], reason: str) -> bool:
    """Return true if a refusal only explains the same agent's previous refusal.

    Args:
        seconds_later: the time between the two refusals.
        holders: the agents whose claims caused the previous refusal.
        reason: the text of the later refusal.
    """
    return seconds_later < _SAME_CALL_S and any(holder in reason for holder in holders)
