"""What an undo makes of each file, and what it has to leave. Nothing is changed here."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Literal, NamedTuple

import msgspec
from msgspec.structs import replace

from synapse_git.changes import cross_check, filters, hidden_content, renames, separation
from synapse_git.changes.work import Blob, FileWork, Work, by, is_called, names_of
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writer, Writers
from synapse_git.history.recording.git_objects import GITLINK
from synapse_git.history.recording.working_tree import git_mode
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import Copy, Entry, FileState

Strip = Callable[[Writers], Writers]
Why = Literal[
    "built_on",
    "shared",
    "inherited",
    "no_copy",
    "submodule",
    "conflict",
    "failed",
    "filtered",
    "unverified",
    "committed",
    "written_again",
    "moved",
]

ONE_PIECE = "Git converts it with a filter, so it cannot be divided. Undo the writers who changed it later first"
_HIDES = "it has content that its clean filter keeps out of Git. To discard that too, add --force"


class Left(msgspec.Struct, frozen=True):
    """Changes that stay, from ``line`` on or, with 0, in the whole file. ``writers``: the others who are involved.

    ``turns``: the agent's own later turns that have built on the changes.
    """

    path: str
    why: Why
    writers: Sequence[str] = ()
    line: int = 0
    detail: str = ""
    turns: Sequence[int] = ()


class Step(NamedTuple):
    """The file, recorded as ``state``, becomes ``target``; None stands for HEAD's version.

    ``raw``: the target is in the worktree's form, not in the one that Git stores.
    ``lines``: the line owners before, if it is text. ``owned``: the owners afterwards, if they are known.
    ``heir``: otherwise, whose the lines are that come back.
    ``moves_to``: the path whose step takes over the content of this deleted file.
    """

    path: str
    state: FileState | None
    target: Blob | None
    raw: bool = False
    lines: Sequence[Line] | None = None
    owned: Owned | None = None
    heir: Writer | None = None
    moves_to: str = ""


class Plan(NamedTuple):
    steps: list[Step]
    left: list[Left]


def stripper(name: str, *, inherited: bool) -> Strip:
    """Takes the writer ``name`` out of a set of owners. ``inherited``: also from what an ended session left to it."""
    chosen = by(name)

    def strip(owners: Writers) -> Writers:
        kept = set()
        for owner in owners:
            if not chosen(owner) or (owner.inherited and not inherited):
                kept.add(owner)
            elif owner.how != "git" and (others := tuple(one for one in owner.agents if not is_called(one, name))):
                kept.add(replace(owner, agents=others))
        return frozenset(kept)

    return strip


def plan_all(work: Work, files: Sequence[FileWork], name: str, strip: Strip, *, force: bool) -> Plan:
    """Take out all changes of the writer ``name``. Raises: CheckoutError."""
    plan = Plan([], [])
    chosen = by(name)
    own = [file for file in files if any(map(chosen, file.owned.writers))]
    unconverted = leave_unconverted(plan, work, [file.path for file in own])
    own = [file for file in own if file.path not in unconverted]
    renamed = {file.origin.file.path: file for file in own if file.origin}
    from_head = []
    for file in (file for file in own if file.path not in renamed):
        rest = strip(file.owned.writers)
        if any(map(chosen, rest)):
            plan.left.append(Left(file.path, "inherited"))
        if rest == file.owned.writers:
            continue
        if GITLINK in (file.mode, file.base and file.base.mode):
            plan.left.append(Left(file.path, "submodule"))
        elif file.origin and renamed[file.origin.file.path] is not file:  # a second copy of it
            plan.left.append(Left(file.path, "built_on", names_of(rest)))
        elif file.origin:
            _plan_renamed(plan, work, file, file.origin.file, strip, force=force)
        elif file.is_filtered and (earlier := _earlier_version(work, file, strip)) and not any(map(chosen, rest)):
            _plan_filtered(plan, work, file, earlier, strip)
        elif not rest:
            back_to_head = Step(file.path, file.state, None, lines=file.owned.lines)
            plan.steps.append(_overwritten_step(work, file, name) or back_to_head)
            if plan.steps[-1] is back_to_head and (file.base or _others_wrote(work, file, strip)):
                from_head.append(file.path)
        else:
            _plan_shared(plan, work, file, name, strip, force=force)
    return plan if force else sparing_hidden_content(work, plan, from_head)


def leave_unconverted(plan: Plan, work: Work, paths: Collection[str]) -> set[str]:
    """Those of ``paths`` whose filter the hub does not run, so that it cannot write them. Raises: CheckoutError."""
    unconverted = filters.unconverted(work.tree.root, paths)
    detail = "it has a filter, and the hub runs none in a submodule. To discard all changes in it, use git restore"
    plan.left.extend(Left(path, "filtered", detail=detail) for path in unconverted)
    return unconverted


def _plan_shared(plan: Plan, work: Work, file: FileWork, name: str, strip: Strip, *, force: bool) -> None:
    """A file in which other writers' changes stay."""
    owners = file.owned.owners
    if file.is_filtered and not all(strip(frozenset({owner})) for owner in owners):
        plan.left.append(Left(file.path, "filtered", names_of(strip(owners)), detail=ONE_PIECE))
    elif file.divisible_lines is None:
        _plan_whole(plan, work, file, name, strip)
    elif step := _lines_step(plan, work, file, strip, force=force):
        plan.steps.append(step)


def sparing_hidden_content(work: Work, plan: Plan, paths: Collection[str]) -> Plan:
    """``plan`` without the steps for those of ``paths`` that have content which a clean filter hides.

    ``paths``: files whose target comes from Git. A file that Git takes for unchanged has no copy in the history, so
    nobody knows whose that content is. Raises: CheckoutError.
    """
    hiding = hidden_content.among(work.tree, paths)
    left = [Left(path, "filtered", detail=_HIDES) for path in hiding]
    return Plan([step for step in plan.steps if step.path not in hiding], [*plan.left, *left])


def unverified(path: str, objection: str) -> Left:
    return Left(path, "unverified", detail=f"{objection}. Edit it by hand, or add --force and check the result")


def _others_wrote(work: Work, file: FileWork, strip: Strip) -> bool:
    """Has anybody else saved the new file, if only with content that has no owners since a filter hides it?"""
    return any(strip(frozenset({entry.writer})) for entry in _since_clean(work, file))


def _earlier_version(work: Work, file: FileWork, strip: Strip) -> Entry | None:
    """The other writer's change from whose result the undone writer alone has made the present content."""
    blob = file.state.copy.blob
    for entry in _since_clean(work, file):
        if entry.after.blob != blob:
            continue
        if strip(frozenset({entry.writer})):
            return None if blob == file.state.copy.blob else entry
        if entry.before is None or entry.rebased:
            return None
        blob = entry.before.blob
    return None


def _plan_filtered(plan: Plan, work: Work, file: FileWork, earlier: Entry, strip: Strip) -> None:
    """The file goes back to what ``earlier`` left, with what the filter hides, and with any older changes."""
    if (target := load(work, earlier.after)) is None:
        plan.left.append(Left(file.path, "no_copy"))
        return
    owned = Owned(None, earlier.owners | {earlier.writer})
    plan.steps.append(Step(file.path, file.state, target, raw=True, owned=owned, heir=earlier.writer))
    if (others := strip(owned.whole)) != owned.whole:
        plan.left.append(Left(file.path, "filtered", names_of(others), detail=ONE_PIECE))


def _since_clean(work: Work, file: FileWork) -> Iterator[Entry]:
    """The changes of the file since it was as in HEAD, newest first, without those that `undo` made."""
    for stored in work.store.entries_of(work.worktree, file.path):
        if not stored.entry.undone:
            yield stored.entry
        if stored.entry.before is None:
            return


def _overwritten_step(work: Work, file: FileWork, name: str) -> Step | None:
    """The way back to another writer's uncommitted version, if the writer ``name`` overwrote one that is still lost."""
    chosen = by(name)
    for stored in work.store.entries_of(work.worktree, file.path):
        entry = stored.entry
        if not chosen(entry.writer) or entry.before is None or entry.clean or entry.rebased or entry.undone:
            return None
        if not any(map(chosen, entry.owners)):
            target = load(work, entry.before) if stored.status and entry.victims and entry.before.mode else None
            return target and Step(file.path, file.state, target, raw=True, heir=min(entry.owners))
    return None


def _lines_step(plan: Plan, work: Work, file: FileWork, strip: Strip, *, force: bool) -> Step | None:
    """None if a text file stays as it is. What has to be left is added to ``plan``."""
    lines = file.owned.lines or []
    remainder = separation.without(lines, strip, force=force)
    plan.left.extend(Left(file.path, "built_on", names_of(one.builders), one.line) for one in remainder.left)
    marks = {owners for line in lines for owners in (line.added_by, line.removed_by)}
    if sharing := NOBODY.union(*(strip(owners) for owners in marks if strip(owners) != owners)):
        plan.left.append(Left(file.path, "shared", names_of(sharing)))
    whole = strip(file.owned.whole)
    mode = file.earlier_mode if file.owned.whole and not whole else file.mode
    owned = Owned(remainder.lines, whole)
    if owned == file.owned:
        return None
    content = b"".join(line_owners.current(remainder.lines))
    if content != file.content and not force:
        division = cross_check.Division(remainder.before, remainder.kept, content)
        if objection := cross_check.against_head(work.tree, division, file.original):
            plan.left.append(unverified(file.path, objection))
            return None
    target = Blob(mode, content) if owned.owners else None
    return Step(file.path, file.state, target, lines=lines, owned=owned)


def _plan_renamed(plan: Plan, work: Work, new: FileWork, old: FileWork, strip: Strip, *, force: bool) -> None:
    """If the rename is undone, the others' lines go back to the old name with the file."""
    step = _lines_step(plan, work, new, strip, force=force)
    if step is None or step.owned is None:
        return
    movers = step.owned.whole
    if not movers:
        plan.steps.append(Step(new.path, new.state, None, moves_to=old.path))
        plan.steps.append(step._replace(path=old.path, state=old.state))
        return
    plan.steps.append(step._replace(owned=Owned(renames.as_new_file(step.owned.lines or (), movers))))
    removals = tuple(replace(hunk, owners=strip(hunk.owners)) for hunk in old.owned.removals if strip(hunk.owners))
    plan.steps.append(Step(old.path, old.state, Blob(0, None), owned=Owned(None, strip(old.owned.owners), removals)))


def _plan_whole(plan: Plan, work: Work, file: FileWork, name: str, strip: Strip) -> None:
    """A file without line owners that others have written too goes back to the last version of theirs."""
    rest = strip(file.owned.owners)
    if all(strip(frozenset({owner})) for owner in file.owned.owners):  # one of several agents wrote it
        plan.steps.append(Step(file.path, file.state, Blob(file.mode, file.content), owned=Owned(None, rest)))
        plan.left.append(Left(file.path, "shared", names_of(rest)))
        return
    earlier: Copy | None = None
    for stored in work.store.entries_of(work.worktree, file.path):
        if not by(name)(stored.entry.writer):
            break
        earlier = stored.entry.before
    if earlier is None:
        plan.left.append(Left(file.path, "built_on", names_of(rest)))
    elif (target := load(work, earlier)) is None:
        plan.left.append(Left(file.path, "no_copy"))
    else:
        owned = Owned(None, rest) if len(rest) > 1 or b"\0" in (target.content or b"\0") else None
        plan.steps.append(Step(file.path, file.state, target, raw=True, owned=owned, heir=min(rest)))


def load(work: Work, copy: Copy) -> Blob | None:
    """An earlier version in the worktree's form; None if its content was not kept."""
    if not copy.mode:
        return Blob(0, b"")
    content = work.store.blobs.get(copy.blob) if copy.blob and not copy.outdated else None
    return None if content is None else Blob(git_mode(copy.mode), content)
