"""Part of property 7: ``commit``, ``split`` and ``undo WRITER`` take exactly the requested changes."""

import re

from tests.simulated_days import marks, printed
from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act
from tests.simulated_days.properties import same_order, true_writers
from tests.simulated_days.properties.true_writers import Request, check_exact, name_of, paths_of, uncommitted
from tests.simulated_days.session import Session
from tests.simulated_days.snapshot import Worktree

_WRITER = re.compile(r"(?:--of|synapse-git undo) '?([\w-]+ or you|\w[\w-]*)")
_TURN = re.compile(r"--turn (\d+)")


def request_of(day: Day, act: Act) -> Request:
    """Read what the command line asks for."""
    names = set(_WRITER.findall(act.command)) or {name_of(day, act.actor)}
    files = [word.removeprefix(":/") for word in act.command.partition(" -- ")[2].split()]
    turns = []
    for turn in day.facts.listed_turns:
        is_named = turn.agent in names and str(turn.number) in _TURN.findall(act.command)
        if is_named and turn.session.machine is act.machine:
            turns.append(turn)
    return Request(names, files, turns, act.actor if isinstance(act.actor, Session) else None)


def check_commit(day: Day, act: Act) -> None:
    """Check the ``commit`` that ``act`` has run. It may have committed in another worktree."""
    day.count("property", "7 true writers: commits")
    request = request_of(day, act)
    for root, before in act.before.worktrees.items():
        after = act.after.worktrees[root]
        if changed := before.differences(after):
            day.fail("a commit changed files", ", ".join(sorted(changed)), act.said)
        if before.head != after.head:
            changes = true_writers.between(day, before.head, after.head)
            check_exact(day, "a commit", before, request, changes, act.said)
            same_order.check(day, "a commit", day.oracle.files(after.head).values(), act.said)
        elif root == act.root and not _is_rightly_refused(day, act, request):
            check_exact(day, "a commit", before, request, marks.NONE, act.said)


def check_split(day: Day, act: Act) -> None:
    """Check that the writer's changes have left the checkout, and are in the new worktree."""
    day.count("property", "7 true writers: splits")
    request = request_of(day, act)
    _check_taken(day, act, "a split's removal", request)
    for root in act.after.worktrees.keys() - act.before.worktrees.keys():
        arrived = uncommitted(day, act.after.worktrees[root])
        check_exact(day, "a split", act.before.worktrees[act.root], request, arrived, act.said)


def check_undo(day: Day, act: Act) -> None:
    """Check that the writer's changes are gone, and that only lines which that writer had removed are back."""
    day.count("property", "7 true writers: undos")
    day.facts.given_up |= act.removed
    request = request_of(day, act)
    _check_taken(day, act, "an undo", request)
    for mark in sorted(act.added - day.oracle.marks(act.after.worktrees[act.root].head)):
        removers = {name_of(day, actor) for actor in day.facts.removers.get(mark, ())}
        if not removers & request.names:
            day.fail("an undo brought back what another removed", mark, act.said)


def _check_taken(day: Day, act: Act, what: str, request: Request) -> None:
    before, after = act.before.worktrees[act.root], act.after.worktrees[act.root]
    if act.paths or not _is_rightly_refused(day, act, request):
        check_exact(day, what, before, request, uncommitted(day, before) - uncommitted(day, after), act.said)
        same_order.check(day, what, map(marks.in_order, after.texts.values()), act.said)


def _is_rightly_refused(day: Day, act: Act, request: Request) -> bool:
    """Return true if the command failed and named a file that has other changes too, or that was moved.

    Such a refusal is counted as an exemption.
    """
    if act.succeeded:
        return False
    worktree = act.before.worktrees[act.root]
    _, required = true_writers.requested(day, worktree, request)
    committed = day.oracle.files(worktree.head)
    shared = paths_of(day, worktree, uncommitted(day, worktree) - required)
    if "synapse-git undo" not in act.command:  # the later writer can always be undone
        shared |= paths_of(day, worktree, _rewrites_of_others(day, worktree, request, required))
    for path in {*committed, *worktree.sources}:
        if worktree.files.get(path, marks.NONE).isdisjoint(committed.get(path, ())):
            shared.add(path)
    for path, actors in day.facts.unmarked_by.items():
        if request.turns or {name_of(day, actor) for actor in actors} - request.names:
            shared.add(path)
    is_right = any(printed.names(act.said, path) for path in shared)
    day.exempt(Exemption.COMMIT_REFUSED, is_right)
    return is_right


def _rewrites_of_others(day: Day, worktree: Worktree, request: Request, changes: set[str]) -> set[str]:
    """The changes that replaced another writer's uncommitted line. That line is in neither HEAD nor the file."""
    found = set()
    for change in changes:
        for mark in day.facts.rewrites.get(change.removeprefix("+"), ()):
            makers = day.facts.makers.get((worktree.machine, f"+{mark}"), ())
            if {name_of(day, maker) for maker in makers} - request.names:
                found.add(change)
    return found
