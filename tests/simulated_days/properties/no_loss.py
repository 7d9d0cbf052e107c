"""Property 1: no work is lost.

A mark may vanish only if its writer removed it, if the user approved its removal, or if the product printed a command
that brings it back. The further cases that are not judged are counted as an `Exemption`.
"""

import re

from tests.simulated_days import marks, printed, questions
from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act, Kind, Loss
from tests.simulated_days.machine import Machine
from tests.simulated_days.marks import Marks
from tests.simulated_days.properties import true_yeses
from tests.simulated_days.session import Session

_RESTORING = (" recover ", "git branch", "git stash")
_REPLACING = re.compile(r"--force|--at (?!.*--beside)")
_MAX_COMMANDS = 8


def watch(day: Day, act: Act) -> None:
    day.count("property", "1 no loss: acts")
    gone = act.before.all_marks(day.oracle) - act.after.all_marks(day.oracle)
    day.exempt(Exemption.GIVEN_UP, len(gone & day.facts.given_up))
    gone -= day.facts.given_up
    approved = _approved(day, act, gone)
    _note_given_up(day, act, approved)
    _note_returned(day, act)
    if act.kind is Kind.PRODUCT:
        _check_command(day, act, gone)
    elif isinstance(act.actor, Session):
        _check_call(day, act, gone, approved)
    else:
        day.exempt(Exemption.BY_HAND, len(gone))


def bring_back(day: Day, loss: Loss) -> None:
    """Run the printed recovery commands until the lost marks are back, and fail if they do not come back.

    A command that fails may print another one to try. A command that succeeds may have restored a later loss of the
    same file, so it is repeated.
    """
    day.facts.losses.remove(loss)
    root = loss.root if loss.root in day.now.worktrees else loss.machine.clone
    waiting, typed, said = list(loss.commands), [], ""
    while waiting and _missing(day, loss) and len(typed) < _MAX_COMMANDS:
        typed.append(waiting.pop(0))
        act = day.run(loss.machine, root, typed[-1], Kind.PRODUCT)
        _check_no_copies(day, act)
        said += act.said
        if act.succeeded:
            waiting.append(act.command)
        else:
            waiting += [one for one in _restoring(act.said) if one not in typed and not _REPLACING.search(one)]
    day.count("property", "1 no loss: losses brought back")
    if missing := _missing(day, loss):
        day.fail("recover did not bring a loss back", marks.show(missing), said)
    for branch in set(day.now.clones[loss.machine].branches) - {*day.facts.bases, *day.world.flow.bases}:
        day.run(loss.machine, root, f"git branch -qD {branch}")


def _missing(day: Day, loss: Loss) -> Marks:
    return loss.marks - day.now.all_marks(day.oracle) - day.facts.given_up


def _approved(day: Day, act: Act, gone: Marks) -> Marks:
    """Return the marks of others that an agent's call removed with the user's approval."""
    if not isinstance(act.actor, Session) or not act.call.ran:
        return marks.NONE
    committed = day.oracle.marks(act.before.worktrees[act.root].head)
    taken = gone
    if act.kind in (Kind.EDIT, Kind.DISCARD):
        taken |= act.removed - committed
    taken -= _own(act, taken)
    named = counted = marks.NONE
    if act.call.asked:
        named = taken & questions.named(day.oracle, act)
        counted = questions.counted(day.oracle, act, taken - named)
    granted = taken & true_yeses.granted(day, act, "edit" if act.kind is Kind.EDIT else "discard")
    day.exempt(Exemption.APPROVED, len(named))
    day.exempt(Exemption.APPROVED_UNLISTED, len(counted))
    day.exempt(Exemption.GRANTED, len(granted - named - counted))
    return named | counted | granted


def _own(act: Act, among: Marks) -> Marks:
    return frozenset(mark for mark in among if marks.writer(mark) == act.actor.name)


def _note_given_up(day: Day, act: Act, approved: Marks) -> None:
    """Record the marks that were removed on purpose, so that they do not count as lost later.

    These are committed lines that were edited, and uncommitted lines that a user removed by hand, that their own agent
    removed, or whose removal the user approved.
    """
    if act.kind not in (Kind.EDIT, Kind.DISCARD) or act.root not in act.before.worktrees:
        return
    committed = day.oracle.marks(act.before.worktrees[act.root].head)
    if act.kind is Kind.EDIT:
        day.facts.given_up |= act.removed & committed
    removed = act.removed - committed
    if isinstance(act.actor, Machine):
        day.facts.given_up |= removed
    else:
        day.facts.given_up |= _own(act, removed) | (removed & approved)


def _note_returned(day: Day, act: Act) -> None:
    """Stop counting a mark as lost once it has come back in another way, such as by an undo.

    If it vanishes again, the act that removes it is checked as usual.
    """
    for loss in day.facts.losses:
        loss.marks -= act.added


def _check_command(day: Day, act: Act, gone: Marks) -> None:
    """Check that a ``synapse-git`` command lost nothing.

    An undo and its reversal are meant to remove marks. Property 4 checks which ones.
    """
    if "undo " in act.command or act.command.startswith(("synapse-git undo", "synapse-git redo")):
        day.exempt(Exemption.UNDONE, len(gone))
    elif gone:
        day.fail("a command lost work", marks.show(gone), act.said, act.before.paths_with(gone))


def _check_call(day: Day, act: Act, gone: Marks, approved: Marks) -> None:
    own = _own(act, gone)
    day.exempt(Exemption.OWN_LINES, len(own))
    lost = gone - own - approved
    if not lost:
        return
    if _builds_on_an_idle_agent(day, act, lost):
        day.exempt(Exemption.BUILT_ON, len(lost))
        return
    commands = _advice_for_edit(day, act, lost)
    if commands:
        day.exempt(Exemption.QUOTED, len(lost))
    afterwards = act.said.removeprefix(act.call.question)
    commands = commands or _restoring(afterwards) or _advice_in_status(day, act)
    if commands:
        day.facts.losses.append(Loss(act.machine, act.root, lost, tuple(commands), act.call.asked))
    else:
        day.fail("a loss was not reported", marks.show(lost), act.said, act.before.paths_with(lost))


def _builds_on_an_idle_agent(day: Day, act: Act, lost: Marks) -> bool:
    """Return true if the call knowingly replaced lines of agents that are no longer working.

    The call must name the files. If their sessions have ended, the product must have offered no recovery. If they are
    only idle, it must have said that the call "rewrote" their lines.
    """
    writers = set(map(marks.writer, lost))
    is_named = all(printed.names(act.command, path) for path in act.before.paths_with(lost))
    if not is_named or not act.removed >= lost or not all(writer.startswith("agent") for writer in writers):
        return False
    alive = {session for session in day.sessions if session.name in writers}
    if not alive:
        return not _restoring(act.said)
    return alive.isdisjoint(day.facts.open_turns) and "rewrote" in act.said


def _restoring(text: str) -> list[str]:
    return [command for command in printed.commands(text) if any(word in command for word in _RESTORING)]


def _advice_for_edit(day: Day, act: Act, lost: Marks) -> list[str]:
    """Return the recovery command for an edit that quoted and replaced the user's lines.

    Such an edit replaces the lines knowingly, so it is enough that `recover` lists it.
    """
    is_quoted = act.command.startswith("Edit ") and lost <= marks.find(act.command)
    if not is_quoted or any(marks.writer(mark) != act.machine.name for mark in lost):
        return []
    paths = act.before.paths_with(lost)
    listed = day.query(act.machine, "recover").json().get("replaced", ())
    return [one["command"] for one in listed if one["worktree"] == str(act.root) and one["path"] in paths][:1]


def _advice_in_status(day: Day, act: Act) -> list[str]:
    """Wait for ``status`` to report a loss since the act began, and return its recovery commands."""
    for _ in day.patiently():
        items = day.query(act.machine, "status").json()["needs_you"]
        losses = [item for item in items if item["kind"] == "loss" and item["at"] >= int(act.began)]
        if commands := _restoring("\n".join(item["advice_anywhere"] for item in losses)):
            return commands
    return []


def _check_no_copies(day: Day, act: Act) -> None:
    """Check that a recovery did not duplicate a moved file, unless it told the user the file's new name."""
    before, after = act.before.worktrees[act.root], act.after.worktrees[act.root]
    if "--beside" in act.command:
        day.facts.wanted_copies |= after.files.keys() - before.files.keys()
        return
    copied = after.copies - before.copies
    holders = [path for path, found in before.files.items() if found & copied]
    unnamed = [path for path in holders if path not in act.said and path not in day.facts.wanted_copies]
    day.exempt(Exemption.KNOWN_COPY, len(holders) - len(unnamed))
    if unnamed:
        day.fail("recover copied a moved file", f"{marks.show(copied)} are also in {unnamed[0]}", act.said, unnamed)
