"""Part of 7: which of the person's lines are corrections, and so go with an agent's commit."""

from __future__ import annotations

from tests.days import marks
from tests.days.day import Day
from tests.days.facts import Act, Kind
from tests.days.snapshot import Worktree


def watch(day: Day, act: Act) -> None:
    """Record each line of the person that replaces an agent's uncommitted line, or a correction."""
    if act.kind is not Kind.EDIT or act.actor is not act.machine or act.root not in act.before.worktrees:
        return
    for mark in act.removed - day.oracle.marks(act.before.worktrees[act.root].head):
        writer = day.facts.corrected.get(mark, marks.writer(mark))
        if writer != act.machine.name:
            day.facts.corrected.update(dict.fromkeys(act.added, writer))


def taken_along(day: Day, worktree: Worktree, own: set[str]) -> tuple[set[str], set[str]]:
    """The person's changes that may go with an agent's ``own``, and those that must.

    A line must go if it is between two of the agent's, or has replaced one and touches another.
    """
    committed = day.oracle.marks(worktree.head)
    optional = {f"+{mark}" for mark in worktree.marks - committed if mark in day.facts.corrected}
    needed = set()
    for text in worktree.sources.values():
        above, run = "", []
        for mark in (*marks.in_order(text), ""):
            if marks.writer(mark) == worktree.machine.name and mark not in committed:
                run.append(mark)
                continue
            neighbours = [marks.writer(edge) for edge in (above, mark) if f"+{edge}" in own]
            for line in run:
                if len(neighbours) == 2 or day.facts.corrected.get(line) in neighbours:
                    optional.update(f"+{other}" for other in run)
                    needed.add(f"+{line}")
            above, run = mark, []
    return optional, needed - {f"+{mark}" for mark in day.facts.doubtable}
