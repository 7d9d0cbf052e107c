"""Part of property 7: which of the user's lines are corrections of an agent's work.

If the user rewrites a line that an agent has just written, the new line belongs in that agent's commit.
"""

from collections.abc import Iterator

from tests.simulated_days import marks
from tests.simulated_days.day import Day
from tests.simulated_days.facts import Act, Kind
from tests.simulated_days.snapshot import Worktree


def watch(day: Day, act: Act) -> None:
    """Record each line of the user that replaces an agent's uncommitted line, or an earlier correction."""
    if act.kind is not Kind.EDIT or act.actor is not act.machine or act.root not in act.before.worktrees:
        return
    for mark in act.removed - day.oracle.marks(act.before.worktrees[act.root].head):
        writer = day.facts.corrected.get(mark, marks.writer(mark))
        if writer != act.machine.name:
            day.facts.corrected.update(dict.fromkeys(act.added, writer))
    _note_enclosed(day, act)


def _note_enclosed(day: Day, act: Act) -> None:
    """Record the user's new lines that stand between two uncommitted lines of one agent.

    They may still count as corrections after one of those neighbours is removed.
    """
    worktree = act.after.worktrees[act.root]
    for above, run, below in _persons_runs(day, worktree):
        is_uncommitted = day.oracle.marks(worktree.head).isdisjoint((above, below))
        if above and is_uncommitted and marks.writer(above) == marks.writer(below):
            day.facts.enclosed |= act.added.intersection(run)


def taken_along(day: Day, worktree: Worktree, own: set[str]) -> tuple[set[str], set[str]]:
    """Return the user's changes that may accompany an agent's ``own`` changes, and those that must.

    A line must accompany them if it is between two of the agent's lines, or if it replaced one and adjoins another.
    """
    optional, needed = set(), set()
    for above, run, below in _persons_runs(day, worktree):
        neighbours = [marks.writer(edge) for edge in (above, below) if f"+{edge}" in own]
        for mark in run:
            if mark in day.facts.corrected or mark in day.facts.enclosed:
                optional.add(f"+{mark}")
            if len(neighbours) == 2 or day.facts.corrected.get(mark) in neighbours:
                optional.update(f"+{other}" for other in run)
                needed.add(f"+{mark}")
    return optional, needed - {f"+{mark}" for mark in day.facts.doubtable}


def _persons_runs(day: Day, worktree: Worktree) -> Iterator[tuple[str, list[str], str]]:
    """Each run of the person's uncommitted marks, between the marks above and below it."""
    committed = day.oracle.marks(worktree.head)
    for text in worktree.sources.values():
        above, run = "", []
        for mark in (*marks.in_order(text), ""):
            if marks.writer(mark) == worktree.machine.name and mark not in committed:
                run.append(mark)
            else:
                yield above, run, mark
                above, run = mark, []
