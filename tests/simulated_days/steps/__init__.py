"""The steps that a day draws from. A step is a function with ``@step(WEIGHT)`` in one of these modules.

The decorator gives its weight, and the themes that favour it. For ordinary days, also give it a rate in `ordinary`.
A step should be something that people really do, not a recipe for a known bug::

    @step(1, Theme.CHECKOUT, basic=False)
    def stage_all(day: Day) -> None:
        worktree = a_worktree(day)
        day.run(somebody(day, worktree), worktree.root, "git add -A")

`day.run` records the command and checks the properties. Give it a `Kind` if the command edits or discards lines.
`day.ask_for` plays a command that the person wants, and lets others act while its question waits.
Draw only with `day.dice`, and raise `Impossible` if there is nothing to work on.

To try a step alone, call ``play(seed, programs, plan=[step])``. Afterwards, check that the fixed seeds still pass and
cover every value, and that `test_oracle` passes.
"""

from tests.simulated_days.steps import (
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
from tests.simulated_days.steps.drawing import STEPS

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
