"""Part of properties 4 and 7: a patch, a commit or an undo keeps the order of each file's lines."""

import itertools
from collections import Counter
from collections.abc import Iterable

from tests.simulated_days import marks
from tests.simulated_days.day import Day
from tests.simulated_days.facts import Act, Kind


def watch(day: Day, act: Act) -> None:
    """Record the order of the marks in each version of each file.

    The state after a command of the product is left out, since its output must not be evidence for itself.
    """
    states = [act.before]
    if act.kind is not Kind.PRODUCT:
        states.append(act.after)
    for state in states:
        for worktree in state.worktrees.values():
            day.facts.versions.update(map(marks.in_order, worktree.texts.values()))
            day.facts.versions.update(day.oracle.files(worktree.head).values())


def check(day: Day, what: str, files: Iterable[marks.Order], said: str) -> None:
    """Fail if a file's marks are out of order. ``what`` is the subject of the finding, such as "a commit"."""
    for order in files:
        if fault := disorder(order, day.facts.versions):
            day.fail(f"{what} has lines out of order", fault, said)


def disorder(order: marks.Order, versions: set[marks.Order]) -> str:
    """Describe how ``order`` contradicts the known ``versions``, or return ''.

    Two lines that were never in the same file may be in either order.
    """
    if order in versions:
        return ""
    for mark, count in Counter(order).items():
        if count > 1 and all(version.count(mark) < count for version in versions):
            return f"{mark} is there {count} times"
    for upper, lower in itertools.combinations(order, 2):
        with_both = [version for version in versions if upper in version and lower in version]
        if with_both and not any(lower in version[version.index(upper) :] for version in with_both):
            return f"{upper} is above {lower}"
    return ""
