"""4. A turn shows exactly the marks that its agent wrote or removed. Its undo touches no others."""

from __future__ import annotations

from tests.days import marks
from tests.days.day import Day
from tests.days.facts import Act, Kind, Turn
from tests.days.marks import Marks
from tests.days.oracle import Change


def watch(day: Day, act: Act) -> None:
    """Keep the record of what each agent does in its turn."""
    turn = day.facts.open_turns.get(act.actor)
    if turn is None:
        return
    if act.kind is Kind.EDIT:
        turn.removed |= act.removed - turn.wrote
        turn.wrote = (turn.wrote - act.removed) | act.added
        turn.either |= act.touched & act.before.worktrees[act.root].copies
    elif act.kind is Kind.DISCARD:
        turn.either |= act.touched
    elif act.kind is Kind.RESOLVE:
        worktree = act.before.worktrees[act.root]
        turn.either |= marks.union(worktree.files.get(path, marks.NONE) for path in worktree.unmerged)


def check_diff(day: Day, turn: Turn) -> None:
    """The turn has just ended."""
    machine = turn.session.machine
    listed = [one for one in day.query(machine, "turns --all").json()["turns"] if one["prompt"] == turn.prompt]
    day.count("property", "4 true turns: diffs")
    shown = {"patch": "", "files": []}
    if listed:
        turn.agent, turn.number = listed[0]["agent"], listed[0]["turn"]
        day.facts.ended_turns.append(turn)
    if listed and listed[0]["files"]:
        shown = day.query(machine, f"diff {turn.agent} --turn {turn.number}").json()
    change = _change(shown["patch"])
    said = f"{listed}\n{shown['patch']}"
    if extra := (change.added - turn.wrote | change.removed - turn.removed) - turn.either:
        day.fail("a turn shows another's line", marks.show(extra), said, _paths(day, extra))
    if missing := (turn.wrote - change.added | turn.removed - change.removed) - turn.either:
        day.fail("a turn lacks its agent's line", marks.show(missing), said, _paths(day, missing))


def check_undo(day: Day, act: Act, turn: Turn) -> None:
    day.count("property", "4 true turns: undos")
    touched = marks.NONE
    for root, worktree in act.before.worktrees.items():
        touched |= worktree.marks ^ act.after.worktrees[root].marks
    if others := touched - turn.wrote - turn.removed - turn.either:
        day.fail("an undo touched another's line", marks.show(others), act.said, _paths(day, others))
    day.facts.given_up |= touched & turn.wrote


def _paths(day: Day, wanted: Marks) -> set[str]:
    return {day.facts.written_in[mark] for mark in wanted}


def _change(patch: str) -> Change:
    """A line that the patch both removes and adds has only moved."""
    lines = patch.splitlines()
    added = marks.find("\n".join(line for line in lines if line.startswith("+")))
    removed = marks.find("\n".join(line for line in lines if line.startswith("-")))
    return Change(added - removed, removed - added)
