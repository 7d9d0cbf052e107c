"""Part of properties 4 and 7: the product is unsure who made a change only when it has a reason.

It then calls the change "the agent's or yours". These reasons are accepted, and the steps that cause one record it
here:

- One call both has Git bring lines into a file and writes to that file.
- The user saves while a program runs that could write anything.
- The user types a line of a patch whose end no hook has reported.
- A background command writes while no call is open.
"""

import json
from collections.abc import Collection, Mapping, Sequence

from tests.simulated_days import marks
from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act, Kind, Turn
from tests.simulated_days.marks import Marks

_KIND = "doubt without a cause"


def note_cause(day: Day, turn: Turn, act: Act, paths: set[str]) -> None:
    """Record that the product may be unsure who made the act's changes to ``paths``."""
    before, after = act.before.worktrees[act.root], act.after.worktrees[act.root]
    turn.doubtable |= paths
    for path in paths:
        changed = set(before.texts.get(path, "").splitlines()) ^ set(after.texts.get(path, "").splitlines())
        day.facts.doubtable |= marks.find("\n".join(changed))


def note_joined(day: Day, turn: Turn, acts: Sequence[Act]) -> None:
    """Record the files that both Git and a write have changed in one call."""
    by_git, both = set(), set()
    for act in acts:
        if act.kind is not Kind.EDIT:
            by_git |= act.paths
    for act in acts:
        if act.kind is Kind.EDIT:
            both |= act.paths & by_git
        if act.moved and act.paths & both:
            both |= act.paths
    for act in acts:
        note_cause(day, turn, act, both)


def without_doubtable(day: Day, changes: Collection[str]) -> Marks:
    """Leave out, and count, the marks or changes that may be in doubt."""
    certain = frozenset(change for change in changes if change.lstrip("+-") not in day.facts.doubtable)
    day.exempt(Exemption.DOUBT, len(changes) - len(certain))
    return certain


def check_turn(day: Day, turn: Turn, listed: dict) -> None:
    """Check that each uncertain file of a turn has a reason. ``listed`` is the turn's row in ``turns --json``."""
    doubted = listed.get("uncertain", ())
    if not turn.has_a_save:
        day.count("rate", "turns during which nobody saved")
        day.count("rate", "turns during which nobody saved, with doubt", bool(doubted))
    for file in doubted:
        if file["path"] not in turn.doubtable:
            day.fail(_KIND, f"{file['path']} in turn {turn.number} of {turn.agent}", json.dumps(listed))
        day.exempt(Exemption.DOUBT)


def check_diff(day: Day, changes: Mapping[str, set[str]], said: str) -> None:
    """Check that each change whose writer ``diff`` is unsure of has a reason. ``changes`` has the files of each."""
    if not day.facts.doubtable:
        day.fail(_KIND, f"diff doubts {marks.show(frozenset(changes))}", said)
    for change in sorted(without_doubtable(day, changes)):
        day.fail(_KIND, f"diff doubts {change}", said, changes[change])


def check_undo(day: Day, turn: Turn, answer: dict) -> None:
    """Check that an undo leaves a change as doubtful only if the turn gave a reason.

    ``answer`` is the output of ``undo --json``. Paths are not compared, since a file may have been renamed after the
    turn.
    """
    for place in answer.get("left", ()):
        if place["why"] == "doubtful" and not turn.doubtable:
            day.fail(_KIND, f"undo leaves {place['path']}", json.dumps(answer))
