"""Property 7: ``diff WRITER`` shows exactly that writer's uncommitted changes. See also `true_parts`.

A *change* is a mark with a sign. ``+ann_0042`` is in the files and not in HEAD, and ``-old_0003`` is in HEAD and not in
the files.
"""

import json
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

from tests.simulated_days import marks, patches, printed
from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act, Actor, Kind, Turn
from tests.simulated_days.machine import Machine
from tests.simulated_days.marks import Marks
from tests.simulated_days.oracle import Change
from tests.simulated_days.properties import corrections, no_doubt, same_order, whole_blocks
from tests.simulated_days.session import Session
from tests.simulated_days.snapshot import Worktree


class Request(NamedTuple):
    """The changes that a command should take: those by ``names``, limited to ``files`` and ``turns`` if given.

    ``agent`` is the session that commits or splits, if an agent does. The user's corrections of its lines are then
    included.
    """

    names: set[str]
    files: Collection[str] = ()
    turns: Collection[Turn] = ()
    agent: Session | None = None


def watch(day: Day, act: Act) -> None:
    """Record who has made each change that the act left uncommitted."""
    if act.kind is Kind.EDIT and act.root in act.before.worktrees and act.moved:
        day.facts.moved_by[act.actor] = day.facts.moved_by.get(act.actor, marks.NONE) | act.moved
    _note_adopted(day, act)
    _note_cut_copies(day, act)
    if "--beside" not in act.command:
        day.facts.replaced -= act.added
    if act.kind is Kind.EDIT and act.added and isinstance(act.actor, Session):
        day.facts.replaced |= {mark for mark in act.removed if _is_anothers(day, act, mark)}
        _note_rewrites(day, act)
    for after in act.after.worktrees_of(act.machine):
        before = act.before.worktrees.get(after.root, after)
        changes = uncommitted(day, after)
        if before is not after:
            changes -= uncommitted(day, before)
        if act.kind is Kind.EDIT:
            _note_unmarked(day, act.actor, before, after)
        if act.kind is Kind.EDIT or "--committed" in act.command:
            for path in before.texts.keys() - after.texts.keys():
                day.facts.deleters[after.root, path] = act.actor
        day.facts.copied |= marks.repeated(map(marks.find, after.sources.values()))
        for change in changes:
            makers = day.facts.makers.setdefault((act.machine, change), set())
            if act.kind is Kind.EDIT:
                writers = {act.actor} | _movers_of_deleted(day, act, change[1:])
                makers.update(writers)
                day.facts.writers[after.root, change] = writers
                continue
            # A stash pop or a recovery brings back an earlier change, which keeps its writers. If a reset uncommits a
            # change, the actor counts as a writer too, except for lines that the user wrote.
            is_persons_line = change.startswith(f"+{act.machine.name}_")
            is_reset = change in between(day, after.head, before.head)
            is_uncommitted_again = is_reset or _is_from_stash_base(day, act, change)
            if not makers or "--committed" in act.command or (is_uncommitted_again and not is_persons_line):
                makers.add(act.actor)
            day.facts.writers[after.root, change] = set(makers)


def _is_from_stash_base(day: Day, act: Act, change: str) -> bool:
    """Return true if a pop adds a line that was not stashed, but is in the commit on which the entry was made.

    A conflict brings such lines along if HEAD lacks that commit. As after a reset, they were committed until now.
    """
    popped = act.before.clones[act.machine].stashes[:1] if "stash pop" in act.command else ()
    return any(change in between(day, act.after.worktrees[act.root].head, f"{stash}^") for stash in popped)


def uncommitted(day: Day, worktree: Worktree) -> Marks:
    """Return the worktree's uncommitted changes, as signed marks."""
    present = marks.find("".join(worktree.sources.values()))
    committed = day.oracle.marks(worktree.head)
    return _signed(Change(present - committed, committed - present))


def check_diff(day: Day, root: Path, writer: str) -> None:
    """Check the diff of everybody in a worktree, and that ``diff WRITER`` is the writer's part of it."""
    if root in day.now.worktrees:
        with day.going_on():
            _check_diffs(day, day.worktree(root), writer)


def _check_diffs(day: Day, worktree: Worktree, writer: str) -> None:
    everybodys = _diff(day, worktree, "diff")
    writers = _writers(day, worktree)
    shown = marks.NONE
    for name, row in everybodys.items():
        day.count("property", "7 true writers: diffs")
        patch = patches.without_pointers(row["patch"], day.oracle, worktree.texts.values())
        changes = _signed(patches.net_change(patch))
        said = "\n".join([name, *map(json.dumps, row["files"]), patch])
        if " or " in name:
            no_doubt.check_diff(day, {change: paths_of(day, worktree, [change]) for change in changes}, said)
        else:
            check_exact(
                day, "a diff", worktree, Request({name}), changes - _rewritten(day, worktree, name, changes), said
            )
        same_order.check(day, "a diff", patches.sides(patch), said)
        whole_blocks.check_patch(day, "a diff", patch, said)
        shown |= changes
    if missing := frozenset(writers) - shown:
        day.fail("a change is in nobody's diff", marks.show(missing), str(everybodys), paths_of(day, worktree, missing))
    if writer in everybodys:
        alone = _diff(day, worktree, f"diff {writer}")
        if alone != {writer: everybodys[writer]}:
            day.fail("a writer's diff is not its part of the whole", writer, f"{alone}\n{everybodys}")


def _rewritten(day: Day, worktree: Worktree, name: str, changes: Marks) -> set[str]:
    """Return the writer's added lines that an agent has since replaced. The writer's diff may still show them."""
    found = set()
    for mark in day.facts.replaced - marks.find("".join(worktree.sources.values())):
        makers = day.facts.makers.get((worktree.machine, f"+{mark}"), ())
        if f"+{mark}" in changes and any(name_of(day, maker) == name for maker in makers):
            found.add(f"+{mark}")
    day.exempt(Exemption.REWRITTEN, len(found))
    return found


def _is_anothers(day: Day, act: Act, mark: str) -> bool:
    """Return true if somebody other than the actor wrote the line or put it back.

    For example, the user puts a line back by undoing a commit that removed it.
    """
    writers = day.facts.writers.get((act.root, f"+{mark}"), {act.actor})
    return marks.writer(mark) != act.actor.name or writers != {act.actor}


def _note_rewrites(day: Day, act: Act) -> None:
    """Record which uncommitted marks the edit's new ones have replaced."""
    if before := act.before.worktrees.get(act.root):
        earlier = marks.union(day.facts.rewrites.get(mark, marks.NONE) for mark in act.removed)
        replaced = (act.removed | earlier) - day.oracle.marks(before.head)
        day.facts.rewrites |= dict.fromkeys(act.added, replaced)


def _note_adopted(day: Day, act: Act) -> None:
    """Record that a session has taken over ended sessions' changes, in the files that the product calls "yours now"."""
    for line in act.said.splitlines():
        if "yours now" not in line:
            continue
        worktree = act.before.worktrees[act.root]
        for change in uncommitted(day, worktree):
            writers = day.facts.writers[act.root, change]
            is_named = any(printed.names(line, path) for path in paths_of(day, worktree, [change]))
            if writers - {act.machine, *day.sessions} and (is_named or " more" in line):
                writers.add(act.actor)
                day.facts.makers[act.machine, change].add(act.actor)


def _note_cut_copies(day: Day, act: Act) -> None:
    """Record who has taken a mark out of one file while another file still has it."""
    before, after = act.before.worktrees.get(act.root), act.after.worktrees.get(act.root)
    if before and after and act.kind is not Kind.GIT:
        for mark in (before.copies - after.copies) & after.marks:
            day.facts.copy_cutters.setdefault(mark, set()).add(act.actor)


def _note_unmarked(day: Day, actor: Actor, before: Worktree, after: Worktree) -> None:
    """Record an edit that marks do not show: of layout, or of blank and equal lines."""
    for path in before.differences(after):
        old = Counter(before.texts.get(path, "").splitlines())
        new = Counter(after.texts.get(path, "").splitlines())
        if any(not marks.find(line) for line in (new - old) + (old - new)):
            day.facts.unmarked_by.setdefault(path, set()).add(actor)


def _movers_of_deleted(day: Day, act: Act, mark: str) -> set[Actor]:
    """Return the actors who moved ``mark``, if the act deletes a file that is not in HEAD.

    If a file is moved and then deleted under its new name, it was the mover who deleted HEAD's file.
    """
    before, after = act.before.worktrees[act.root], act.after.worktrees[act.root]
    deleted = before.texts.keys() - after.texts.keys()
    if deleted <= day.oracle.files(before.head).keys():
        return set()
    return day.facts.movers(mark)


def requested(day: Day, worktree: Worktree, request: Request) -> tuple[set[str], set[str]]:
    """Return the uncommitted changes that a command may take for ``request``, and those that it must take."""
    in_turns = marks.union(_signed(Change(turn.wrote, turn.removed | turn.withdrawn)) for turn in request.turns)
    either = marks.union(turn.either | turn.moved for turn in request.turns)
    allowed, required = set(), set()
    for change, writers in _writers(day, worktree).items():
        if request.files and set(request.files).isdisjoint(paths_of(day, worktree, [change])):
            continue
        is_doubtable = change[1:] in day.facts.doubtable
        is_unclear = is_doubtable or change[1:] in either
        if request.turns and change not in in_turns and not is_unclear:
            continue
        if writers & request.names or (is_doubtable and request.files):
            allowed.add(change)
        if writers <= request.names and not is_unclear:
            required.add(change)
    return allowed, required


def check_exact(day: Day, what: str, worktree: Worktree, request: Request, changes: Marks, said: str) -> None:
    """Check that ``changes`` has all the requested changes, and no others. ``what`` is the finding's subject."""
    names = request.names
    allowed, required = requested(day, worktree, request)
    day.exempt(Exemption.SEVERAL_WRITERS, len(no_doubt.without_doubtable(day, allowed - required)))
    if request.agent:
        optional, needed = corrections.taken_along(day, worktree, required)
        for change, writers in _writers(day, worktree).items():
            is_announced = any(printed.names(said, name) for name in writers - names - {"you"})
            if is_announced and day.facts.writers[worktree.root, change].isdisjoint(day.facts.open_turns):
                optional.add(change)
        day.exempt(Exemption.TAKEN_ALONG, len(changes & optional - needed - allowed))
        allowed |= optional | needed
        required |= needed
    announced = said.partition("tied to this work, and may be")[2].partition("\n")[0]
    for change in sorted(changes - allowed):
        is_named = any(printed.names(announced, path) for path in paths_of(day, worktree, [change]))
        if is_named and change[1:] in day.facts.doubtable:
            day.exempt(Exemption.DOUBT)
            continue
        if _is_a_copy(day, worktree, request, change):
            day.exempt(Exemption.COPY)
            continue
        day.fail(f"{what} has another's change", change, said, paths_of(day, worktree, [change]))
    for change in sorted(required - changes):
        day.fail(f"{what} lacks its writer's change", change, said, paths_of(day, worktree, [change]))


def _is_a_copy(day: Day, worktree: Worktree, request: Request, change: str) -> bool:
    """Return true if the change concerns a duplicated line or half of a move, so that its writer is ambiguous.

    For example, Git can restore a file that was moved. The mover has then added a copy, from which others may remove
    lines.
    """
    mark = change[1:]
    committed = day.oracle.files(worktree.head)
    present = map(marks.in_order, worktree.sources.values())
    if mark in marks.repeated(present) | marks.repeated(committed.values()):
        return True
    cutters = {name_of(day, actor) for actor in day.facts.copy_cutters.get(mark, ())}
    if change.startswith("-") and cutters & request.names:
        return True
    movers = {name_of(day, actor) for actor in day.facts.movers(mark)}
    is_restored = any(mark in held and path in worktree.texts for path, held in committed.items())
    is_half_a_move = bool(request.files) and mark in worktree.marks & day.oracle.marks(worktree.head)
    is_added_copy = change.startswith("+") and (is_restored or mark in day.facts.copied)
    return bool(movers & request.names) and (is_half_a_move or is_added_copy)


def _diff(day: Day, worktree: Worktree, command: str) -> dict[str, dict]:
    rows = day.query(worktree.machine, command, worktree.root).json()["writers"]
    return {row["writer"]: row for row in rows}


def _writers(day: Day, worktree: Worktree) -> dict[str, set[str]]:
    """For each uncommitted change, the product's names for those who have made it."""
    found = {}
    for change in uncommitted(day, worktree):
        found[change] = {name_of(day, actor) for actor in day.facts.writers[worktree.root, change]}
    # Deleting a file also counts as removing the lines that somebody else had already taken out of it.
    committed = day.oracle.files(worktree.head)
    for path, held in committed.items():
        deleter = day.facts.deleters.get((worktree.root, path))
        is_deleted = path not in worktree.texts and worktree.marks.isdisjoint(held)
        if deleter and (is_deleted or _is_left_by_a_rename(worktree, path, committed)):
            for mark in set(held) - worktree.marks:
                found[f"-{mark}"].add(name_of(day, deleter))
    return found


def _is_left_by_a_rename(worktree: Worktree, path: str, committed: Mapping[str, Collection[str]]) -> bool:
    """Return true if HEAD's lines have all left ``path``, and the file that has them now is committed too.

    After ``mv a b; git commit b``, the edits in ``b`` are committed. What remains is the mover's deletion of ``a``.
    """
    surviving = worktree.marks.intersection(committed[path])
    elsewhere = {*held for other, held in committed.items() if other != path}
    return bool(surviving) and surviving <= elsewhere and surviving.isdisjoint(worktree.files.get(path, ()))


def name_of(day: Day, actor: Actor) -> str:
    """Return the product's name for an actor: "you" for the user, or the agent's name once it is known."""
    if isinstance(actor, Machine):
        return "you"
    for turn in (*day.facts.listed_turns, *day.facts.open_turns.values()):
        if turn.session is actor and turn.agent:
            return turn.agent
    turn = day.facts.open_turns.get(actor)
    if turn and (listed := day.listed(turn)):
        turn.agent = listed["agent"]
        return turn.agent
    return actor.name


def between(day: Day, old: str, new: str) -> Marks:
    """Return the changes from commit ``old`` to commit ``new``, as signed marks."""
    before, after = day.oracle.marks(old), day.oracle.marks(new)
    return _signed(Change(after - before, before - after))


def _signed(change: Change) -> Marks:
    return frozenset(f"+{mark}" for mark in change.added) | {f"-{mark}" for mark in change.removed}


def paths_of(day: Day, worktree: Worktree, changes: Iterable[str]) -> set[str]:
    wanted = {change[1:] for change in changes}
    files = [*worktree.files.items(), *day.oracle.files(worktree.head).items()]
    return {path for path, held in files if wanted.intersection(held)}
