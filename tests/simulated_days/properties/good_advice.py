"""Property 8: the commands that the product suggests do no harm.

They bring back nothing that the user removed, and touch only the files that the advice is about.
"""

import re
from collections.abc import Collection

from tests.simulated_days import marks, printed
from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act, Kind

_CUT_SHORT = re.compile(r"\d+ more")


def watch(day: Day, act: Act) -> None:
    """Record who removed which marks, and which uncommitted marks the user removed on purpose.

    A stash or a branch switch does not count as removing on purpose.
    """
    for mark in act.removed:
        day.facts.removers.setdefault(mark, set()).add(act.actor)
    day.facts.rejected -= act.removed
    is_deliberate = act.kind in (Kind.EDIT, Kind.DISCARD) or "synapse-git undo" in act.command
    if act.removed and act.actor is act.machine and is_deliberate:
        day.facts.rejected |= act.removed - day.oracle.marks(act.before.worktrees[act.root].head)


def check(day: Day, act: Act, message: str, wanted: Collection[str] = ()) -> None:
    """Check the effects of ``act``, which ran a command that ``message`` suggested.

    ``wanted`` has the files that the refused command was meant for.
    """
    day.count("property", "8 good advice: commands")
    if act.kind is Kind.GIT:
        day.exempt(Exemption.ADVICE_BY_GIT)
        return
    with day.going_on():
        _check_files(day, act, message, wanted)
    back = act.added & day.facts.rejected
    if act.actor is act.machine and re.search(r"undo you|or you|--with-doubtful", act.command):
        day.exempt(Exemption.ADVICE_TO_UNDO, len(back))
    elif back:
        with day.going_on():
            day.fail("advice reversed the person's correction", marks.show(back), f"{message}\n{act.said}")


def _check_files(day: Day, act: Act, message: str, wanted: Collection[str]) -> None:
    before, after = act.before.worktrees[act.root], act.after.worktrees[act.root]
    others = act.paths | day.oracle.differences(before.head, after.head)
    versions = [*before.files.items(), *after.files.items(), *day.oracle.files(before.head).items()]
    in_named = set()
    for path, held in versions:
        if path in wanted or printed.names(message, path):
            others.discard(path)
            in_named.update(held)
    # A file that was moved is meant under both of its names.
    others -= {path for path, held in versions if in_named.intersection(held)}
    if _CUT_SHORT.search(message):
        day.exempt(Exemption.ADVICE_UNLISTED, len(others))
    elif others:
        day.fail("advice touched other files", ", ".join(sorted(others)), f"{message}\n{act.said}", others)
