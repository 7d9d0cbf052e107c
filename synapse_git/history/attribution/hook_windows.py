"""Attribute a file change to an agent's hooks other than ours, such as one that installs packages at session start."""

import math
from collections.abc import Iterable
from dataclasses import dataclass

from synapse_git.history.attribution.file_writers import CLOCK_STEP_S, ObservedChange
from synapse_git.history.lines.writers import BY_AGENTS_HOOK, Cause, Writer


@dataclass
class HookWindow:
    """A period, in Unix seconds, in which hooks of ``agent`` ran in the worktree at ``root``.

    ``ended`` is set when the hooks exit.
    """

    agent: str
    root: str
    began: float
    ended: float = math.inf


def cause_of(changed: ObservedChange, windows: Iterable[HookWindow]) -> Cause:
    """Return the cause of a change that no tool call or background job has made.

    If agents' hooks were running, the change is attributed to those agents, but marked as doubtful: the user may have
    saved the file at the same time. Otherwise the change is the user's.
    """
    agents = set()
    for window in windows:
        if window.root == changed.worktree.root and window.began - CLOCK_STEP_S <= changed.at <= window.ended:
            agents.add(window.agent)
    # ``is_dated`` is false if the time of the change is unknown. An empty `Cause` stands for the user.
    if not agents or not changed.is_dated:
        return Cause()
    return Cause(Writer(tuple(sorted(agents)), "probably", doubt=BY_AGENTS_HOOK), reason="a hook")
