"""Describe who started an agent's turn, that is, its work on one prompt.

Not every prompt comes from the user. If a timer's prompt counted as the user's, it would replace the task that the user
gave the agent, and close any request for approval that the user has not answered yet. So the adapter for each agent
program translates that program's name for the sender into an `Origin`.

A prompt of unknown origin may be the user's. It closes an open request for approval, but cannot grant the approval.
"""

from enum import Enum, auto
from typing import NamedTuple


class Origin(Enum):
    """The sender of a turn's prompt, or whatever made the agent continue without a prompt."""

    PERSON = auto()
    # A timer has sent a stored prompt. Such a turn is called a tick.
    SCHEDULE = auto()
    # The agent continues by itself until it has reached a goal. Each such turn is called a round.
    GOAL = auto()
    # A script, another session, or the agent's own program.
    PROGRAM = auto()
    UNKNOWN = auto()


class Trigger(NamedTuple):
    """What started a turn. ``name`` is the agent program's word for the origin, or '' if the program gives none."""

    origin: Origin = Origin.PERSON
    name: str = ""

    @property
    def may_be_person(self) -> bool:
        """True if the user may have sent the prompt.

        That is enough to close a request for approval, because closing it allows nothing. Only a prompt from
        `Origin.PERSON` can answer the request.
        """
        return self.origin in (Origin.PERSON, Origin.UNKNOWN)
