"""7. ``diff WRITER`` shows, and ``commit --of WRITER`` commits, exactly the uncommitted changes of that writer.

A change is a mark with a sign: ``+ann_0042`` is in the files and not in HEAD, and ``-old_0003`` the other way round.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable
from pathlib import Path

from tests.days import marks, patches, printed
from tests.days.day import Day
from tests.days.exemptions import Exemption
from tests.days.facts import Act, Actor, Kind
from tests.days.machine import Machine
from tests.days.marks import Marks
from tests.days.oracle import Change
from tests.days.properties import no_doubt, same_order
from tests.days.snapshot import Worktree

_OF = re.compile(r"--of (\S+)")


def watch(day: Day, act: Act) -> None:
    """Record who has made each change that the act left uncommitted."""
    if act.kind is Kind.EDIT and act.root in act.before.worktrees and act.moved:
        day.facts.moved_by[act.actor] = day.facts.moved_by.get(act.actor, marks.NONE) | act.moved
    for after in act.after.worktrees_of(act.machine):
        before = act.before.worktrees.get(after.root, after)
        for change in uncommitted(day, after) - uncommitted(day, before):
            makers = day.facts.makers.setdefault((act.machine, change), set())
            if act.kind is Kind.EDIT:
                writers = {act.actor} | _movers_of_deleted(day, act, change[1:])
                makers.update(writers)
                day.facts.writers[after.root, change] = writers
                continue
            # A pop or a recovery brings back an earlier change. A reset makes it anew, except for the person's lines.
            is_persons_line = change.startswith(f"+{act.machine.name}_")
            is_reset = change in _between(day, after.head, before.head)
            if not makers or (is_reset and not is_persons_line):
                makers.add(act.actor)
            day.facts.writers[after.root, change] = set(makers)


def uncommitted(day: Day, worktree: Worktree) -> Marks:
    present = marks.find("".join(worktree.sources.values()))
    committed = day.oracle.marks(worktree.head)
    return _signed(Change(present - committed, committed - present))


def check_diff(day: Day, root: Path, writer: str) -> None:
    """Check the diff of everybody in a worktree, and that ``diff WRITER`` is the writer's part of it."""
    worktree = day.now.worktrees.get(root)
    if worktree is None:
        return
    everybodys = _diff(day, worktree, "diff")
    writers = _writers(day, worktree)
    shown = marks.NONE
    for name, row in everybodys.items():
        day.count("property", "7 true writers: diffs")
        no_doubt.check_diff(day, row)
        patch = patches.without_pointers(row["patch"], day.oracle, worktree.texts.values())
        changes = _signed(patches.net_change(patch))
        said = "\n".join([name, *map(json.dumps, row["files"]), patch])
        _check_exact(day, "a diff", worktree, {name}, changes, said)
        same_order.check(day, "a diff", patches.sides(patch), said)
        shown |= changes
    if missing := frozenset(writers) - shown:
        day.fail("a change is in nobody's diff", marks.show(missing), str(everybodys), _paths(day, worktree, missing))
    if writer in everybodys:
        alone = _diff(day, worktree, f"diff {writer}")
        if alone != {writer: everybodys[writer]}:
            day.fail("a writer's diff is not its part of the whole", writer, f"{alone}\n{everybodys}")


def check_commit(day: Day, act: Act) -> None:
    """``act`` has run ``commit --of``, which may act in another worktree."""
    day.count("property", "7 true writers: commits")
    names = set(_OF.findall(act.command))
    named_files = act.command.partition(" -- ")[2].split()
    for root, before in act.before.worktrees.items():
        after = act.after.worktrees[root]
        if changed := before.differences(after):
            day.fail("a commit changed files", ", ".join(sorted(changed)), act.said)
        if before.head != after.head:
            _check_exact(day, "a commit", before, names, _between(day, before.head, after.head), act.said, named_files)
            same_order.check(day, "a commit", day.oracle.files(after.head).values(), act.said)
        elif root == act.root and _is_refused_for_a_shared_file(day, act, names):
            day.exempt(Exemption.COMMIT_REFUSED)
        elif root == act.root:
            _check_exact(day, "a commit", before, names, marks.NONE, act.said, named_files)


def _movers_of_deleted(day: Day, act: Act, mark: str) -> set[Actor]:
    """If the act deletes a file whose move is uncommitted, then it was the mover who deleted HEAD's file."""
    before, after = act.before.worktrees[act.root], act.after.worktrees[act.root]
    deleted = before.texts.keys() - after.texts.keys()
    if deleted <= day.oracle.files(before.head).keys():
        return set()
    return day.facts.movers(mark)


def _check_exact(
    day: Day, what: str, worktree: Worktree, names: set[str], changes: Marks, said: str, files: Collection[str] = ()
) -> None:
    """``changes`` must be those that ``names`` have made in the worktree, or only in ``files`` if any are given."""
    allowed, required = set(), set()
    for change, writers in _writers(day, worktree).items():
        if files and set(files).isdisjoint(_paths(day, worktree, [change])):
            continue
        if writers & names:
            allowed.add(change)
        if writers <= names:
            required.add(change)
    day.exempt(Exemption.SEVERAL_WRITERS, len(allowed - required))
    for change in sorted(changes - allowed):
        if _is_a_copy(day, worktree, names, change):
            day.exempt(Exemption.COPY)
            continue
        day.fail(f"{what} has another's change", change, said, _paths(day, worktree, [change]))
    for change in sorted(required - changes):
        day.fail(f"{what} lacks its writer's change", change, said, _paths(day, worktree, [change]))


def _is_a_copy(day: Day, worktree: Worktree, names: set[str], change: str) -> bool:
    """Git can restore a file that was moved. Its mover has then added a copy, from which others may remove lines."""
    mark = change[1:]
    committed = day.oracle.files(worktree.head)
    present = map(marks.in_order, worktree.sources.values())
    if mark in marks.repeated(present) | marks.repeated(committed.values()):
        return True
    movers = {_name(day, actor) for actor in day.facts.movers(mark)}
    is_restored = any(mark in held and path in worktree.texts for path, held in committed.items())
    return change.startswith("+") and is_restored and bool(movers & names)


def _is_refused_for_a_shared_file(day: Day, act: Act, names: set[str]) -> bool:
    """Does the refusal name a file that another has changed too, or that was moved?"""
    if act.succeeded:
        return False
    worktree = act.before.worktrees[act.root]
    others = [change for change, writers in _writers(day, worktree).items() if writers - names]
    committed = day.oracle.files(worktree.head)
    shared = _paths(day, worktree, others) | (committed.keys() ^ worktree.sources.keys())
    return any(printed.names(act.said, path) for path in shared)


def _diff(day: Day, worktree: Worktree, command: str) -> dict[str, dict]:
    rows = day.query(worktree.machine, command, worktree.root).json()["writers"]
    return {row["writer"]: row for row in rows}


def _writers(day: Day, worktree: Worktree) -> dict[str, set[str]]:
    """For each uncommitted change, the product's names for those who have made it."""
    found = {}
    for change in uncommitted(day, worktree):
        found[change] = {_name(day, actor) for actor in day.facts.writers[worktree.root, change]}
    return found


def _name(day: Day, actor: Actor) -> str:
    if isinstance(actor, Machine):
        return "you"
    for turn in day.facts.listed_turns:
        if turn.session is actor:
            return turn.agent
    turn = day.facts.open_turns.get(actor)
    if turn and (listed := day.listed(turn)):
        return listed["agent"]
    return actor.name


def _between(day: Day, old: str, new: str) -> Marks:
    before, after = day.oracle.marks(old), day.oracle.marks(new)
    return _signed(Change(after - before, before - after))


def _signed(change: Change) -> Marks:
    return frozenset(f"+{mark}" for mark in change.added) | {f"-{mark}" for mark in change.removed}


def _paths(day: Day, worktree: Worktree, changes: Iterable[str]) -> set[str]:
    wanted = {change[1:] for change in changes}
    files = [*worktree.files.items(), *day.oracle.files(worktree.head).items()]
    return {path for path, held in files if wanted.intersection(held)}
