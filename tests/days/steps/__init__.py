"""The steps that a day draws from. A function with ``@step(WEIGHT)`` in one of these modules is one."""

from tests.days.steps import (
    approvals,
    background,
    branches,
    calls,
    chores,
    colleague,
    commands,
    dividing,
    editing,
    overlaps,
    person,
    sessions,
    undoing,
    updates,
)
from tests.days.steps.drawing import STEPS

MODULES = (
    editing,
    chores,
    branches,
    colleague,
    sessions,
    commands,
    calls,
    person,
    dividing,
    undoing,
    overlaps,
    background,
    approvals,
    updates,
)

__all__ = ["MODULES", "STEPS"]
