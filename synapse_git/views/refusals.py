"""Refusals in the journal. One refused call can leave two events: that of the claim in its way, then the rule's."""

from __future__ import annotations

from collections.abc import Iterable

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import NAMES_TREE

_SAME_CALL_S = 1.0


def is_wait(worktree: str, task_id: str) -> bool:
    """Is a refused claim only that of a command, such as `land`, which then waits in the queue for a name?"""
    return worktree == NAMES_TREE and ClaimKind.of(task_id) is ClaimKind.COMMAND


def is_same_call(seconds_later: float, holders: Iterable[str], reason: str) -> bool:
    """Does a refusal for ``reason`` only explain the same agent's previous one, which these ``holders`` caused?"""
    return seconds_later < _SAME_CALL_S and any(holder in reason for holder in holders)
