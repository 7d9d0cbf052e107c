"""Track who works in a checkout, and which edits their tools have announced. Times are wall-clock seconds.

This is pure. It serves the views, and keeps a claim from ending during an edit. Only the edit history says who made a
change.
"""

from __future__ import annotations

import math
from itertools import islice
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base.bounded import trim
from synapse_git.base.constants import EDIT_INTENT_SECONDS, MAX_REMEMBERED_EDITS, PRESENCE_SECONDS

_MAX_AGENTS = 1000
# File systems stamp files with a clock that is a little behind.
_CLOCK_STEP_S = 0.1


class _Edit(NamedTuple):
    start: float
    end: float = math.inf

    def is_pending(self, at: float) -> bool:
        return at < min(self.end, self.start + EDIT_INTENT_SECONDS)


class CheckoutActivity:
    """The agents and announced edits of one checkout.

    ``active``: when each agent last worked here. ``foreign``: the paths whose last change violated a claim.
    """

    def __init__(self) -> None:
        self.active: dict[str, float] = {}
        self.foreign: dict[str, None] = {}
        # The latest edit of each path by each agent, oldest first.
        self._edits: dict[tuple[str, str], _Edit] = {}

    def enter(self, agent: str, at: float) -> None:
        """Record that ``agent`` worked here at the time ``at``."""
        self.active.pop(agent, None)
        self.active[agent] = at
        trim(self.active, _MAX_AGENTS)

    def leave(self, agent: str) -> None:
        """Forget ``agent`` and its subagents, since its session has ended."""
        self.active = {
            name: at for name, at in self.active.items() if name != agent and not agent_names.acts_for(agent, name)
        }

    def editing(self, path: str, agent: str, at: float) -> None:
        """Record that ``agent`` is about to edit ``path``."""
        self._put(path, agent, _Edit(at))
        self.enter(agent, at)

    def refused(self, path: str, agent: str) -> None:
        """Forget an announced edit that was refused, since another agent was quicker."""
        self._edits.pop((path, agent), None)

    def wrote(self, path: str, agent: str, at: float) -> None:
        """Record that ``agent`` has finished an edit of ``path``."""
        begun = self._edits.get((path, agent))
        self._put(path, agent, _Edit(begun.start if begun and begun.is_pending(at) else at, end=at))
        self.enter(agent, at)

    def changed(self, path: str, *, foreign: bool) -> None:
        """Record whether the latest change of ``path`` violated a claim."""
        self.foreign.pop(path, None)
        if foreign:
            self.foreign[path] = None
            trim(self.foreign, MAX_REMEMBERED_EDITS)

    def announcers(self, path: str, at: float) -> tuple[str, ...]:
        """The agents that had announced an edit of ``path`` at that time, and not yet made it."""
        edits = ((agent, self._edits.get((path, agent))) for agent in self.active)
        unmade = ((agent, one) for agent, one in edits if one and one.end == math.inf)
        return tuple(agent for agent, one in unmade if one.start - _CLOCK_STEP_S <= at and one.is_pending(at))

    def edited_since(self, agent: str, since: float, *, made_until: float = 0.0) -> list[str]:
        """List the paths whose edit by ``agent`` began after ``since``, or was still pending then.

        ``made_until``: the edits that it has announced before that time are known to be over.
        """
        return [
            path
            for (path, editor), one in self._edits.items()
            if editor == agent and (one.start >= since or (one.start >= made_until and one.is_pending(since)))
        ]

    def present(self, now: float) -> set[str]:
        """The agents that were at work here within the last hour."""
        return {agent for agent, at in self.active.items() if at > now - PRESENCE_SECONDS}

    def is_occupied(self, now: float) -> bool:
        """Is anybody present? A session counts until it ends, however long it is idle."""
        return bool(self.present(now)) or any(map(agent_names.is_session, self.active))

    def latest(self, most: int) -> dict[str, list[str]]:
        """Group the paths of the last ``most`` edits by agent, newest first."""
        found: dict[str, list[str]] = {}
        for path, agent in islice(reversed(self._edits), most):
            found.setdefault(agent, []).append(path)
        return found

    def _put(self, path: str, agent: str, edit: _Edit) -> None:
        self._edits.pop((path, agent), None)
        self._edits[path, agent] = edit
        trim(self._edits, MAX_REMEMBERED_EDITS)
