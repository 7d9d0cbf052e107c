"""Who has begun a turn. Each dialect translates its program's word for that into an `Origin`.

If every start counted as the person's prompt, a timer would replace their task and end their open questions. An unknown
origin ends a question, since it may be the person, but approves nothing.
"""

from __future__ import annotations

from enum import Enum, auto
from typing import NamedTuple


class Origin(Enum):
    """Who has sent the prompt of a turn, or has made the agent go on without one."""

    PERSON = auto()
    # A timer has sent a stored prompt. Such a turn is called a tick.
    SCHEDULE = auto()
    # The agent goes on by itself until it has reached a goal. Each such turn is a round.
    GOAL = auto()
    # A script, another session, or the agent's own program.
    PROGRAM = auto()
    UNKNOWN = auto()


class Trigger(NamedTuple):
    """``name``: the agent program's own word for the origin; '' if it gives none."""

    origin: Origin = Origin.PERSON
    name: str = ""

    @property
    def may_be_person(self) -> bool:
        """This is enough to end a question, which allows nothing. Only `Origin.PERSON` can answer one."""
        return self.origin in (Origin.PERSON, Origin.UNKNOWN)
