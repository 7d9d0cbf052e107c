"""Part of properties 4 and 7: a patch, a commit, a split or an undo has all of a block, or none of it.

The other properties check who wrote the marks at a block's ends. This one checks that the boilerplate between them
stays with them. See `blocks`.
"""

import re
from collections.abc import Collection

from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act, Kind

_DIVIDES = re.compile(r"synapse-git (commit|split|undo|redo)\b")
_CHOOSES_LINES = re.compile(r"--patch|\.py:\d")


def watch(day: Day, act: Act) -> None:
    """Check that ``commit``, ``split``, ``undo`` and ``redo`` cut no block, unless they were given lines to take.

    Once a block has been cut or edited, its family is no longer judged.
    """
    if not day.facts.families:
        return
    texts = []
    for worktree in act.after.worktrees.values():
        texts += worktree.sources.values()
        texts += day.oracle.texts(worktree.head).values()
    divides = act.kind is Kind.PRODUCT and _DIVIDES.search(act.command)
    if divides and not _CHOOSES_LINES.search(act.command):
        with day.going_on():
            _check(day, "a command", texts, act.said)
    for family in list(day.facts.families):
        if family.loose_lines(texts):
            day.facts.families.remove(family)
            day.exempt(Exemption.CUT_BLOCK, len(family.ends))


def check_patch(day: Day, what: str, patch: str, said: str) -> None:
    """Check that the patch adds only whole blocks. ``what`` is the subject of the finding, such as "a diff"."""
    added = [line[1:] for line in patch.splitlines() if line.startswith("+")]
    _check(day, what, ["\n".join(added)], said)


def _check(day: Day, what: str, texts: Collection[str], said: str) -> None:
    for family in day.facts.families:
        day.count("property", "7 true writers: blocks", len(family.ends))
        if loose := family.loose_lines(texts):
            day.fail(f"{what} cut a block", ", ".join(line.strip() for line in loose), said)
