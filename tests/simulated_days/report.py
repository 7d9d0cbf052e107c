"""What a run prints: each failure as a script, and how often everything was exercised."""

import textwrap
from collections import Counter
from collections.abc import Sequence

from tests.simulated_days import limits, worlds
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.play import Outcome
from tests.simulated_days.steps import STEPS

Counts = Counter[tuple[str, str]]
# A product that refuses everything would violate no property. So a run also fails if most of these operations are
# refused. Each key counts the attempts, and its value counts the refusals.
_CHANCES = {
    "landings that plain Git could push": "landings that plain Git could push, refused",
    "worktrees that tidy could remove": "worktrees that tidy could remove, kept",
}
_MIN_CHANCES = 5
_VIOLATED = "days, with a violation"
# Each of these is printed as a share of the count that is named before its first comma.
_SHARES = (
    _VIOLATED,
    "turns during which nobody saved, with doubt",
    "calls, with a question",
    "questions answered yes, needless",
    "questions answered yes, needless and with nothing else at stake",
    "pulls beside a working agent, moved the branch",
    "landings beside a working agent, moved the branch",
    *_CHANCES.values(),
)


def headline(outcome: Outcome) -> str:
    lines = [_title(outcome, finding) for finding in outcome.findings]
    return "\n".join(lines) or f"seed {outcome.seed}: ok"


def script(outcome: Outcome) -> str:
    lines = [*outcome.script, ""]
    for finding in outcome.findings:
        lines += [_title(outcome, finding), textwrap.indent(finding.said.strip(), "    ")]
    if not outcome.findings:
        lines.append(headline(outcome))
    return "\n".join(lines)


def total(outcomes: Sequence[Outcome]) -> Counts:
    return sum((outcome.counts for outcome in outcomes), Counts())


def mostly_refused(counts: Counts) -> list[str]:
    """Return the operations that were tried often enough to judge, and refused more than half of the time."""
    found = []
    for chances, refusals in _CHANCES.items():
        if counts["rate", chances] >= _MIN_CHANCES and 2 * counts["rate", refusals] > counts["rate", chances]:
            found.append(chances)
    return found


def summary(outcomes: Sequence[Outcome]) -> str:
    """Format the statistics of a run, with one column for ordinary days and one for the others."""
    ordinary = _with_days([outcome for outcome in outcomes if outcome.mix is worlds.Mix.ORDINARY])
    others = _with_days([outcome for outcome in outcomes if outcome.mix is not worlds.Mix.ORDINARY])
    counts = ordinary + others
    expected = {**worlds.ROWS, "theme": (), "step": STEPS, "form": (), "skipped": (), "property": (), "rate": ()}
    expected["needless question"] = ()
    expected["limit"] = limits.LIMITS
    expected["exemption"] = [exemption.value for exemption in Exemption]
    lines = []
    for table, names in expected.items():
        counted = sorted(name for heading, name in counts if heading == table and name not in names)
        lines.append(f"ordinary  others  {table.upper()}")
        for name in (*names, *counted):
            lines.append(f"{ordinary[table, name]:8}{others[table, name]:8}  {name}")
    lines.append("")
    lines += [headline(outcome) for outcome in outcomes if outcome.findings]
    lines += [f"most were refused: {name}" for name in mostly_refused(counts)]
    lines.append(f"{'ordinary':>24}{'others':>24}")
    for name in _SHARES:
        lines.append(f"{_share(ordinary, name):>24}{_share(others, name):>24}  {name}")
    steps = sum(count for (table, _), count in counts.items() if table == "step")
    lines.append(f"{len(outcomes)} days, {steps} steps, {counts['rate', _VIOLATED]} with a violation")
    return "\n".join(lines)


def _title(outcome: Outcome, finding: limits.Finding) -> str:
    return f"seed {outcome.seed}: {finding.kind}: {finding.detail}"


def _with_days(outcomes: Sequence[Outcome]) -> Counts:
    counts = total(outcomes)
    counts["rate", "days"] = len(outcomes)
    counts["rate", _VIOLATED] = sum(bool(outcome.findings) for outcome in outcomes)
    return counts


def _share(counts: Counts, name: str) -> str:
    part, whole = counts["rate", name], counts["rate", name.partition(",")[0]]
    if not whole:
        return "0 of 0"
    return f"{part} of {whole}, {100 * part / whole:.1f} %"
