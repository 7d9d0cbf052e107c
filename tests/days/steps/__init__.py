"""The steps that a day draws from. A function with ``@step(WEIGHT)`` in one of these modules is one."""

from tests.days.steps import branches, chores, colleague, commands, editing, sessions
from tests.days.steps.drawing import STEPS

__all__ = ["STEPS", "branches", "chores", "colleague", "commands", "editing", "sessions"]
