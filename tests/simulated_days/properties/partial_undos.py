"""Part of property 4: undos of a part of a turn, of several turns, or with ``--force``."""

from collections.abc import Sequence
from dataclasses import replace

from tests.simulated_days import marks
from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act, Turn
from tests.simulated_days.marks import Marks
from tests.simulated_days.properties import no_doubt, same_order, true_undos


def check(day: Day, act: Act, turn: Turn, chosen: Marks) -> None:
    """Check that the ``chosen`` marks are gone unless committed, and that only the turn's lines changed."""
    day.count("property", "4 true turns: undos of a part, or of several")
    after = act.after.worktrees[act.root]
    true_undos.check_others_stay(day, act, turn)
    same_order.check(day, "an undo", map(marks.in_order, after.texts.values()), act.said)
    if true_undos.is_refused(act) and (turn.moved or not true_undos.is_undisturbed(act, turn)):
        day.exempt(Exemption.UNDO_REFUSED)
        return
    left = chosen & after.marks - day.oracle.marks(after.head)
    if "--with-doubtful" not in act.command:
        left = no_doubt.without_doubtable(day, left)
    if left:
        day.fail("an undo left its turn's line", marks.show(left), act.said, day.facts.first_paths(left))


def check_place(day: Day, act: Act, turn: Turn, path: str, chosen: Marks) -> None:
    """Check that only the changes that touch the ``chosen`` lines of a file were undone."""
    check(day, act, turn, chosen)
    before = act.before.worktrees[act.root]
    # Split the file into runs of changed lines. A marked line that the turn left as it was ends a run.
    unchanged = set((turn.earlier.get(path) or "").splitlines())
    runs = [set()]
    for line in before.texts[path].splitlines():
        if line in unchanged and marks.find(line):
            runs.append(set())
        else:
            runs[-1].update(marks.find(line))
    if beyond := act.removed - marks.union(run for run in runs if run & chosen) - turn.either - turn.moved:
        day.fail("an undo took more than was chosen", marks.show(beyond), act.said)
    check_file_count(day, act, 1)


def check_file_count(day: Day, act: Act, most: int) -> None:
    """Check that at most ``most`` files changed.

    A move changes several paths, so an act that moves lines may exceed the limit, unless the limit is 0.
    """
    if len(act.paths) > most and not (most and act.moved):
        day.fail("an undo took more than was chosen", ", ".join(sorted(act.paths)), act.said)


def check_forced(day: Day, act: Act, turn: Turn) -> None:
    """Check a forced undo.

    It may remove others' lines, but only in the turn's files, and only if more than the turn's own writes changed those
    files.
    """
    if true_undos.is_undisturbed(act, turn):
        true_undos.check(day, act, turn)
        return
    known = turn.wrote | marks.find("".join(filter(None, turn.earlier.values())))
    at_risk = known
    for state in (act.before, act.after):
        for path, held in state.worktrees[act.root].files.items():
            if path in turn.earlier or held & known:
                at_risk |= held
    day.exempt(Exemption.UNDO_FORCED, len(act.removed - turn.wrote))
    check(day, act, replace(turn, either=turn.either | at_risk), marks.NONE)


def as_one(turns: Sequence[Turn]) -> Turn:
    """Combine ``turns``, given oldest first, into one turn that has done all that they did."""
    whole = replace(turns[0], earlier=dict(turns[0].earlier))
    for turn in turns[1:]:
        whole.wrote |= turn.wrote
        whole.removed |= turn.removed
        whole.either |= turn.either
        whole.moved |= turn.moved
        whole.withdrawn |= turn.withdrawn
        whole.common_lines += turn.common_lines
        whole.doubtable = whole.doubtable | turn.doubtable
        whole.earlier = turn.earlier | whole.earlier
    disturbances = [turn.disturbed_by for turn in turns if turn.disturbed_by]
    whole.disturbed_by = min(disturbances, key=lambda act: act.began, default=None)
    return whole
