"""The times at which an agent's program ran hooks other than ours, such as an install at each session's start."""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import dataclass

from synapse_git.history.attribution.file_writers import CLOCK_STEP_S, ObservedChange
from synapse_git.history.lines.writers import BY_AGENTS_HOOK, Cause, Writer


@dataclass
class HookWindow:
    """Hooks of ``agent`` ran in the worktree at ``root``. Times are Unix seconds; ``ended`` is set when they exit."""

    agent: str
    root: str
    began: float
    ended: float = math.inf


def cause_of(changed: ObservedChange, windows: Iterable[HookWindow]) -> Cause:
    """Attribute a change that no call or job has made. One in a window may as well be the person's save."""
    agents = set()
    for window in windows:
        if window.root == changed.worktree.root and window.began - CLOCK_STEP_S <= changed.at <= window.ended:
            agents.add(window.agent)
    if not agents or not changed.is_dated:
        return Cause()
    return Cause(Writer(tuple(sorted(agents)), "probably", doubt=BY_AGENTS_HOOK), reason="a hook")
