"""Track which agents work in a checkout, and which files they are editing.

Before an agent's tool edits a file, a hook "announces" the edit (`editing`). After the edit, a hook reports it as
finished (`wrote`). These records feed the status views, and keep a claim from ending in the middle of an edit. They do
not establish who made a change: only the edit history does that.

All times are wall-clock seconds. This module does no I/O.
"""

import math
from itertools import islice
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base.bounded import put_newest, trim
from synapse_git.base.constants import EDIT_INTENT_SECONDS, MAX_REMEMBERED_EDITS, PRESENCE_SECONDS

_MAX_AGENTS = 1000
# Allowance for comparing a file's modification time with our clock. File systems use a clock that lags slightly.
_CLOCK_STEP_S = 0.1


class _Edit(NamedTuple):
    """One edit of a file. ``end`` is infinite until the edit is reported as finished."""

    start: float
    end: float = math.inf

    def is_pending(self, at: float) -> bool:
        """Return true if the edit had neither finished nor timed out at the time ``at``."""
        return at < min(self.end, self.start + EDIT_INTENT_SECONDS)


class CheckoutActivity:
    """The agents and announced edits of one checkout.

    Attributes:
        active: for each agent, when it last worked here.
        foreign: the paths whose last change violated a claim, as an ordered set.
    """

    def __init__(self) -> None:
        self.active: dict[str, float] = {}
        self.foreign: dict[str, None] = {}
        # The latest edit of each path by each agent, oldest first.
        self._edits: dict[tuple[str, str], _Edit] = {}

    def enter(self, agent: str, at: float) -> None:
        """Record that ``agent`` worked here at the time ``at``."""
        put_newest(self.active, agent, at, _MAX_AGENTS)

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
        """Return the agents that were about to edit ``path`` at the time ``at``, and have not reported finishing."""
        edits = ((agent, self._edits.get((path, agent))) for agent in self.active)
        unfinished = ((agent, edit) for agent, edit in edits if edit and edit.end == math.inf)
        return tuple(agent for agent, edit in unfinished if edit.start - _CLOCK_STEP_S <= at and edit.is_pending(at))

    def edited_since(self, agent: str, since: float, *, made_until: float = 0.0) -> list[str]:
        """List the paths that ``agent`` began to edit after ``since``, or was still editing at that time.

        An edit that was announced before ``made_until`` counts as finished, even if no hook has reported its end. For
        example, an agent that has started a commit has finished its earlier edits.
        """
        return [
            path
            for (path, editor), edit in self._edits.items()
            if editor == agent and (edit.start >= since or (edit.start >= made_until and edit.is_pending(since)))
        ]

    def present(self, now: float) -> set[str]:
        """Return the agents that have worked here within the last hour."""
        return {agent for agent, at in self.active.items() if at > now - PRESENCE_SECONDS}

    def is_occupied(self, now: float) -> bool:
        """Return true if any agent is present.

        A coding agent's session, such as ``claude-1``, counts until it ends, however long it is idle.
        """
        return bool(self.present(now)) or any(map(agent_names.is_session, self.active))

    def latest(self, most: int) -> dict[str, list[str]]:
        """Group the paths of the last ``most`` edits by agent, newest first."""
        paths_by_agent: dict[str, list[str]] = {}
        for path, agent in islice(reversed(self._edits), most):
            paths_by_agent.setdefault(agent, []).append(path)
        return paths_by_agent

    def _put(self, path: str, agent: str, edit: _Edit) -> None:
        put_newest(self._edits, (path, agent), edit, MAX_REMEMBERED_EDITS)
