"""Undo a move of code whole or not at all. Half of it would leave the code twice, or nowhere."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import takewhile
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base import repo_paths
from synapse_git.changes import dependencies
from synapse_git.changes.moves import code_in
from synapse_git.changes.undo_steps import Left, Plan, Step
from synapse_git.changes.work import Work
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Chosen

# Fewer equal lines in two places may be chance.
_MIN_MOVED_LINES = 3


class _Undone(NamedTuple):
    """One hunk of a step: the code that it takes out, and the code that it puts back."""

    taken_out: list[bytes]
    put_back: list[bytes]


def without_halves(work: Work, plan: Plan, chosen: Chosen) -> Plan:
    """Where others have built on one end of a move, the files at both ends stay. Raises: CheckoutError."""
    stuck = {place.path: place for place in plan.left if place.why == "built_on"}
    if not stuck:
        return plan
    files = {path: work.file(path) for path in {*stuck, *(step.path for step in plan.steps)}}
    lines = {path: (file.divisible_lines if file and not file.origin else None) or [] for path, file in files.items()}
    undone = {step.path: _hunks(step, lines[step.path]) for step in plan.steps}
    staying: dict[str, Left] = {}
    for path, place in stuck.items():
        if others := _other_halves(path, lines[path], undone, chosen):
            staying |= dict.fromkeys((path, *others), place)
    left = [place for place in plan.left if not (place.why == "built_on" and place.path in staying)]
    for path, place in staying.items():
        if path in stuck:
            left.append(replace(stuck[path], line=_first_change(lines[path], chosen)))
        else:
            detail = f"its code was moved to or from {repo_paths.show(place.path)}, which stays"
            left.append(Left(path, "moved", place.writers, detail=detail))
    return Plan([step for step in plan.steps if step.path not in staying], left)


def _hunks(step: Step, lines: Sequence[Line]) -> list[_Undone]:
    now = line_owners.current(lines)
    if step.target is None:
        target = [line.text for line in lines if not line.added_by]
    else:
        target = line_matching.split(step.target.content or b"")
    hunks = line_matching.hunks(now, target) if lines else []
    return [_Undone(code_in(now[hunk.start : hunk.end]), code_in(hunk.new)) for hunk in hunks]


def _other_halves(path: str, lines: Sequence[Line], undone: dict[str, list[_Undone]], chosen: Chosen) -> list[str]:
    """The files whose steps undo a part of a move of which another part stays in ``path``."""
    added = Counter(code_in(line.text for line in lines if any(map(chosen, line.added_by)) and not line.removed_by))
    removed = Counter(code_in(line.text for line in lines if any(map(chosen, line.removed_by)) and not line.added_by))
    for hunk in undone.get(path, ()):
        added -= Counter(hunk.taken_out)
        removed -= Counter(hunk.put_back)

    def is_half(hunk: _Undone) -> bool:
        sides = (hunk.put_back, added), (hunk.taken_out, removed)
        counts = ((sum(text in stays for text in code), len(code)) for code, stays in sides)
        return any(equal >= _MIN_MOVED_LINES and 2 * equal > total for equal, total in counts)

    halves = [other for other, hunks in undone.items() if any(map(is_half, hunks))]
    # Code that is nested at another level falls into several hunks wherever it has a blank line.
    renested = code_in(lines[index].text for index in dependencies.renested(lines))
    return [*halves, path] if path in undone and any(text in added for text in renested) else halves


def _first_change(lines: Sequence[Line], chosen: Chosen) -> int:
    """Its 1-based number in the file."""
    above = takewhile(lambda line: not any(map(chosen, line.added_by | line.removed_by)), lines)
    return len(line_owners.current(above)) + 1
