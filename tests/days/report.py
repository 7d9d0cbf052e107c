"""What a run prints: each failure as a script, and how often everything was exercised."""

from __future__ import annotations

import textwrap
from collections import Counter
from collections.abc import Sequence

from tests.days import limits, worlds
from tests.days.exemptions import Exemption
from tests.days.play import Outcome
from tests.days.steps import STEPS

Counts = Counter[tuple[str, str]]
# A guard that refuses everything breaks no property, so these fail a run if most of them are refused.
_CHANCES = {
    "landings that plain Git could push": "landings that plain Git could push, refused",
    "worktrees that tidy could remove": "worktrees that tidy could remove, kept",
}
_MIN_CHANCES = 5


def headline(outcome: Outcome) -> str:
    if outcome.finding is None:
        return f"seed {outcome.seed}: ok"
    return f"seed {outcome.seed}: {outcome.finding.kind}: {outcome.finding.detail}"


def script(outcome: Outcome) -> str:
    said = textwrap.indent(outcome.finding.said.strip(), "    ") if outcome.finding else ""
    return "\n".join([*outcome.script, "", headline(outcome), said])


def total(outcomes: Sequence[Outcome]) -> Counts:
    return sum((outcome.counts for outcome in outcomes), Counts())


def mostly_refused(counts: Counts) -> list[str]:
    found = []
    for chances, refusals in _CHANCES.items():
        if counts["rate", chances] >= _MIN_CHANCES and 2 * counts["rate", refusals] > counts["rate", chances]:
            found.append(chances)
    return found


def summary(outcomes: Sequence[Outcome]) -> str:
    counts = total(outcomes)
    expected = {**worlds.ROWS, "theme": (), "step": STEPS, "property": (), "rate": (), "limit": limits.LIMITS}
    expected["exemption"] = [exemption.value for exemption in Exemption]
    lines = []
    for table, names in expected.items():
        counted = sorted(name for one, name in counts if one == table and name not in names)
        lines.append(table)
        lines += [f"{counts[table, name]:8}  {name}" for name in (*names, *counted)]
    failed = sorted((one for one in outcomes if one.finding), key=lambda one: (one.finding.kind, one.seed))
    steps = sum(counts["step", name] for name in STEPS)
    lines += ["", *map(headline, failed)]
    lines += [f"most were refused: {name}" for name in mostly_refused(counts)]
    lines.append(f"{len(outcomes)} days, {steps} steps, {len(failed)} with a violation")
    return "\n".join(lines)
