"""Part of 7: an agent may replace another's line in two edits, one that removes it and one that writes in its place.

The files then are as after a single edit.
"""

from __future__ import annotations

from tests.days import marks
from tests.days.day import Day
from tests.days.facts import Act, Gap, Kind
from tests.days.session import Session


def watch(day: Day, act: Act) -> None:
    facts = day.facts
    if "--beside" not in act.command:
        facts.replaced_in_steps -= act.added
        facts.gaps = [gap for gap in facts.gaps if gap.mark not in act.added]
    if act.kind is not Kind.EDIT or not isinstance(act.actor, Session):
        return
    before, after = act.before.worktrees[act.root], act.after.worktrees[act.root]
    removed = act.removed
    for text in before.sources.values():
        order = ("", *marks.in_order(text), "")
        for above, mark, below in zip(order, order[1:], order[2:], strict=False):
            if mark in removed and marks.writer(mark) != act.actor.name:
                facts.gaps.append(Gap(act.actor, mark, above, below))
    committed = day.oracle.marks(after.head)
    for gap in facts.gaps:
        if gap.remover is not act.actor:
            continue
        for text in after.sources.values():
            if act.actor.name in map(marks.writer, _beside(gap, marks.in_order(text)) - committed):
                facts.replaced_in_steps |= {gap.mark}


def _beside(gap: Gap, order: marks.Order) -> set[str]:
    """The marks of a file that touch the gap, or stand in it."""
    found = set()
    for upper, lower in zip(("", *order), (*order, ""), strict=True):
        if (gap.above and upper == gap.above) or (gap.below and lower == gap.below):
            found.update((upper, lower))
    return found
