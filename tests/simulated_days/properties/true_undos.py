"""Part of property 4: an undo removes its turn's uncommitted changes, and nothing else.

Reversing the undo restores the files exactly.
"""

from collections import Counter
from dataclasses import replace

from tests.simulated_days import marks
from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act, Kind, Turn
from tests.simulated_days.marks import Marks
from tests.simulated_days.properties import no_doubt, same_order, true_writers
from tests.simulated_days.snapshot import Worktree

_IGNORED = ".env"


def watch(day: Day, act: Act) -> None:
    """Record each file's content before a turn first changes it, and the first act that disturbs those files.

    The turn's own edits and discards do not count as disturbing.
    """
    for turn in (*day.facts.open_turns.values(), *day.facts.listed_turns):
        before = act.before.worktrees.get(turn.session.root)
        after = act.after.worktrees.get(turn.session.root)
        if before is None or after is None:
            turn.disturbed_by = turn.disturbed_by or act
            continue
        changed = before.differences(after)
        is_own = day.facts.open_turns.get(act.actor) is turn
        if is_own and act.kind is not Kind.GIT:
            for path in changed:
                turn.earlier.setdefault(path, before.texts.get(path))
        if is_own:
            turn.common_lines += max(_common_lines(after) - _common_lines(before), 0)
        if act.kind is Kind.EDIT and _formats_only(turn, before, after):
            continue
        if is_own and act.kind in (Kind.EDIT, Kind.DISCARD) and before.head == after.head:
            continue
        if changed & turn.earlier.keys():
            turn.overwritten_by = turn.overwritten_by or act
        changed |= day.oracle.differences(before.head, after.head)
        if changed & turn.earlier.keys():
            turn.disturbed_by = turn.disturbed_by or act


def check(day: Day, act: Act, turn: Turn) -> None:
    day.count("property", "4 true turns: undos")
    if turn.session.root in act.before.worktrees:
        act = replace(act, root=turn.session.root)  # it may have been typed in another worktree
    check_others_stay(day, act, turn)
    after = act.after.worktrees[act.root]
    same_order.check(day, "an undo", map(marks.in_order, after.texts.values()), act.said)
    if is_undisturbed(act, turn):
        _check_earlier_files(day, act, turn)
        _check_marks(day, act, turn)
    elif is_refused(act):
        day.exempt(Exemption.UNDO_REFUSED)
    else:
        day.exempt(Exemption.UNDO_INEXACT)
        day.exempt(Exemption.EITHER, len(turn.either - act.touched))
        _check_marks(day, act, turn)


def is_undisturbed(undo: Act, turn: Turn) -> bool:
    """Return true if only the turn's own writes have changed its files. Its undo then has one right result."""
    first = turn.overwritten_by if "--committed" in undo.command else turn.disturbed_by
    return not turn.doubtable & turn.earlier.keys() and (first is None or first.after is undo.after)


def is_refused(undo: Act) -> bool:
    return "Cannot undo" in undo.said and not undo.succeeded and not undo.paths


def check_reversal(day: Day, undo: Act, reversal: Act) -> None:
    day.count("property", "4 true turns: reversals")
    for root, worktree in undo.before.worktrees.items():
        if paths := worktree.differences(reversal.after.worktrees[root]):
            day.fail("an undo was not reversed", ", ".join(sorted(paths)), reversal.said, paths)


def check_others_stay(day: Day, act: Act, turn: Turn) -> None:
    """Check that the undo has changed only what the turn did."""
    day.facts.given_up |= act.removed
    before, after = act.before.worktrees[act.root], act.after.worktrees[act.root]
    for path in sorted(before.texts.keys() - after.texts.keys()):
        if turn.earlier.get(path) and before.files[path] & act.removed - turn.wrote - turn.either:
            day.fail("an undo deleted an earlier file", path, act.said, [path])
    others = (act.removed - turn.wrote) | (act.added - turn.removed - turn.withdrawn)
    day.exempt(Exemption.EITHER, len(others & turn.either))
    if others := others - turn.either:
        day.fail("an undo touched another's line", marks.show(others), act.said, day.facts.first_paths(others))
    if _common_lines(before) - _common_lines(after) > turn.common_lines and not turn.either:
        day.fail("an undo took another's equal line", ", ".join(sorted(act.paths)), act.said, act.paths)
    for root, before in act.before.worktrees.items():
        after = act.after.worktrees[root]
        if before.head != after.head:
            day.fail("an undo moved HEAD", before.name, act.said)
        if root != act.root and before.differences(after):
            day.fail("an undo changed another worktree", before.name, act.said)
        if _others_lines(before, turn) != _others_lines(after, turn):
            paths = before.differences(after)
            day.fail("an undo rearranged others' lines", ", ".join(sorted(paths)), act.said, paths)


def _common_lines(worktree: Worktree) -> int:
    return "".join(worktree.sources.values()).split().count(marks.COMMON_LINE)


def _formats_only(turn: Turn, before: Worktree, after: Worktree) -> bool:
    """Return true if only the layout of the turn's own lines has changed."""
    old, new = "".join(before.texts.values()), "".join(after.texts.values())
    changed = marks.find("\n".join(set(old.splitlines()) - set(new.splitlines())))
    adds_lines = new.count("\n") > old.count("\n")
    return before.files == after.files and adds_lines and bool(changed) and changed <= turn.wrote


def _others_lines(worktree: Worktree, turn: Turn) -> Counter[tuple[str, marks.Order]]:
    """Each file's path and marks, without the turn's. A file that the turn has moved may have any path."""
    own = turn.wrote | turn.removed | turn.withdrawn | turn.either
    files = Counter()
    for path, text in worktree.texts.items():
        order = tuple(mark for mark in marks.in_order(text) if mark not in own)
        if worktree.files[path] & turn.moved and order:
            files["", order] += 1
        elif order:
            files[path, order] += 1
    return files


def _check_earlier_files(day: Day, act: Act, turn: Turn) -> None:
    """Check that an undisturbed turn's files are restored byte for byte, and that no other file changed."""
    day.count("property", "4 true turns: undos, to the byte", bool(turn.earlier))
    expected = act.before.worktrees[act.root].texts | turn.earlier
    found = act.after.worktrees[act.root].texts
    for path in sorted({*expected, *found}):
        if found.get(path) == expected.get(path):
            continue
        if path == _IGNORED and expected.get(path) is None:
            day.exempt(Exemption.UNDO_IGNORED)
        else:
            said = f"{act.said}\nexpected: {expected.get(path)!r}\nfound: {found.get(path)!r}"
            day.fail("an undo did not restore a file", path, said, [path])


def _check_marks(day: Day, act: Act, turn: Turn) -> None:
    after = act.after.worktrees[act.root]
    committed = day.oracle.marks(after.head)
    staged = marks.union(map(day.oracle.marks, after.index.values()))
    left = turn.wrote & (marks.find("".join(after.sources.values())) | (staged & act.removed))
    if "--committed" in act.command:
        committed -= after.marks
    if turn.doubtable:
        left = no_doubt.without_doubtable(day, left)
    day.exempt(Exemption.UNDO_COMMITTED, len(left & committed))
    if left := left - committed:
        day.fail("an undo left its turn's line", marks.show(left), act.said, day.facts.first_paths(left))
    absent = turn.removed - after.marks
    missing = no_doubt.without_doubtable(day, absent & _still_removed(day, after, turn))
    day.exempt(Exemption.UNDO_OVERTAKEN, len(absent - missing))
    if missing:
        day.fail("an undo did not restore a line", marks.show(missing), act.said, day.facts.first_paths(missing))


def _still_removed(day: Day, worktree: Worktree, turn: Turn) -> Marks:
    """Return the marks of HEAD that are missing from the files only because this turn removed them."""
    found = set()
    for change in true_writers.uncommitted(day, worktree):
        if change.startswith("-") and day.facts.writers[worktree.root, change] == {turn.session}:
            found.add(change[1:])
    for other in (*day.facts.open_turns.values(), *day.facts.listed_turns):
        if other is not turn and other.session is turn.session:
            found -= other.removed
    return frozenset(found)
