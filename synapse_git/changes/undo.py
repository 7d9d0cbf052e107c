"""Take one writer's changes out of a checkout and its index, and record that so that `recover` can reverse it."""

from __future__ import annotations

import os
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import islice
from typing import Literal, NamedTuple

import msgspec
from msgspec.structs import replace

from synapse_git.base import repo_paths
from synapse_git.changes import (
    ignored_files,
    index,
    line_ends,
    patches,
    turn_review,
    undo_moves,
    undo_steps,
    undo_turns,
    worktree_files,
)
from synapse_git.changes.ignored_files import Updated
from synapse_git.changes.undo_steps import Left, Plan, Step
from synapse_git.changes.undo_turns import ChosenTurns
from synapse_git.changes.unstaging import Unstaging
from synapse_git.changes.work import Blob, FileWork, Work, by, names_of
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.writers import PERSON, YOU, Cause, Writer
from synapse_git.history.recording import relabel
from synapse_git.history.recording.git_objects import GITLINK, TreeEntry
from synapse_git.history.recording.reading import Reading, has_content
from synapse_git.history.recording.recorder import CauseOf, Recorder
from synapse_git.history.recording.working_tree import git_mode
from synapse_git.history.recovery import backups
from synapse_git.history.storage import replacing
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import Copy, Entry, FileState, Stamp
from synapse_git.history.storage.replacing import Changed, Replacer, Snapshot
from synapse_git.repo import refs

_LOCK_PATIENCE_S = 3.0
_MAX_SEARCHED_TURNS = 20

Result = Literal["deleted", "clean", "modified", "restored"]


class Request(NamedTuple):
    """``writer``: whose changes; ``actor``: the agent that asks, '' for the person; ``pathspecs``: empty for all.

    ``last``, ``turn``, ``since``: only those of its last turn, of that turn, or of it and all later ones.
    ``force``: also where others have built on them, or no copy is kept. ``dry_run``: change nothing.
    """

    writer: str
    actor: str = ""
    pathspecs: Sequence[str] = ()
    last: bool = False
    force: bool = False
    turn: int = 0
    since: int = 0
    dry_run: bool = False

    @property
    def acting(self) -> Writer:
        return Writer((self.actor,)) if self.actor else PERSON


class Done(msgspec.Struct, frozen=True):
    """``result``: the file is gone, is as HEAD has it, still has changes, or is an ignored one that is back.

    ``kept``: `recover` can reverse it. ``writers``: whose changes it still has; None in a dry run.
    """

    path: str
    result: Result
    kept: bool = True
    writers: Sequence[str] | None = None


class Unstaged(msgspec.Struct, frozen=True):
    """The index had lines that the file did not. ``at``: the time of that version's copy."""

    path: str
    at: float


class Preview(NamedTuple):
    """``patch``: from the files as they are. It leaves out ignored files, and those without a copy."""

    done: list[Done]
    patch: bytes


class Outcome(NamedTuple):
    """``ignored``: the ignored files that the turns changed, and that stay as they are.

    ``turns``: the numbers of the chosen ones. ``earlier_turn``: if those had nothing to undo, the last one before
    them that has; else 0. ``preview``: for a dry run, what it would do. ``done`` is empty then.
    """

    done: list[Done]
    left: list[Left]
    ignored: Sequence[Updated] = ()
    unstaged: Sequence[Unstaged] = ()
    turns: Sequence[int] = ()
    earlier_turn: int = 0
    preview: Preview | None = None


class _Write(NamedTuple):
    """``standing``, whose copy is ``copy``, becomes ``target``, with the permissions of ``model``."""

    step: Step
    standing: Snapshot
    copy: Copy
    target: Blob
    model: Copy


def undo(recorder: Recorder, request: Request, cause_of: CauseOf) -> Outcome:
    """Nobody else may use ``recorder`` meanwhile. ``cause_of``: for other writers' changes. Raises: CheckoutError."""
    work = Work.of(recorder)
    work.take_uncertain([request.writer], request.pathspecs)
    # An agent discards what it has inherited only by name.
    named = bool(request.pathspecs) and repo_paths.ROOT not in request.pathspecs
    inherited = named or not request.actor
    chosen = _chosen_turns(work, request)
    strip = chosen.strip if chosen else undo_steps.stripper(request.writer, inherited=inherited)
    with index.locked(work.tree, _LOCK_PATIENCE_S):
        _copy_large_files(recorder, work, request, cause_of)
        _repair_copies(work, request)
        if chosen:
            plan, updated = _plan_turns(work, request, chosen, inherited=inherited)
        else:
            changed = work.files(request.pathspecs)
            plan, updated = undo_steps.plan_all(work, changed, request.writer, strip, force=request.force), []
        plan = undo_moves.without_halves(work, plan, by(request.writer))
        outcome = Outcome([], [], updated, turns=[turn.number for turn in chosen.turns] if chosen else ())
        if chosen and not any((*plan, updated)):
            outcome = outcome._replace(earlier_turn=_earlier_turn(work, request, chosen))
        with index.private_copy(work.tree) as real:
            staged = real.entries([step.path for step in plan.steps])
        steps = [step for step in plan.steps if _is_possible(step, staged.get(step.path), request, plan.left)]
        files = {step.path: file for step in steps if (file := work.file(step.path))}
        relabelled = [step for step in steps if _only_relabels(step, files.get(step.path))]
        changing = [step for step in steps if not _only_relabels(step, files.get(step.path))]
        since = chosen.start if chosen else 0.0
        firsts = {step.path: _first_in_a_row(work, step.path, request, since) for step in changing}
        earlier = {path: first.before if first else None for path, first in firsts.items()}
        changing = [_with_earlier_line_ends(work, step, firsts[step.path], request) for step in changing]
        writes = _prepare(work, changing, files, earlier, plan.left)
        if request.dry_run:
            return outcome._replace(left=_sorted(plan.left), preview=_preview(work, writes))
        copies = {write.step.path: write.copy for write in writes}
        unstaging = Unstaging(work, files, staged, strip, request.acting)
        unstaging.begin([write.step for write in writes])
        written = _write(work, writes, plan.left)
        _record(recorder, request, written, copies, cause_of)
        for step in (*written, *relabelled):
            _set_owners(work, step)
        unstaging.end([step.path for step in written])
    paths = sorted(step.path for step in written)
    return outcome._replace(
        done=[Done(path, _result(work, path), _is_kept(copies[path]), _writers(work, path)) for path in paths],
        left=_sorted(plan.left),
        unstaged=[Unstaged(path, unstaging.kept_at[path]) for path in paths if path in unstaging.kept_at],
    )


def _chosen_turns(work: Work, request: Request) -> ChosenTurns | None:
    if not (request.last or request.turn or request.since):
        return None
    first = turn_review.find(work.store, request.writer, request.turn or request.since or None)
    return ChosenTurns(work.store, request.writer, first, onwards=bool(request.since))


def _earlier_turn(work: Work, request: Request, chosen: ChosenTurns) -> int:
    with_changes = turn_review.earlier_with_changes(work.store, request.writer, chosen.turns[0])
    for turn in islice(with_changes, _MAX_SEARCHED_TURNS):
        plan, _ = _plan_turns(work, request, ChosenTurns(work.store, request.writer, turn), inherited=True)
        if any(plan):
            return turn.number
    return 0


def _sorted(left: Sequence[Left]) -> list[Left]:
    return sorted(left, key=lambda place: (place.path, place.line))


def _preview(work: Work, writes: Sequence[_Write]) -> Preview:
    """Ignored files may hold secrets, so they are only named."""
    done, sides, head = [], {}, refs.head(work.tree.git_dir)
    ignored = work.tree.ignored([write.step.path for write in writes if write.step.state is None])
    for step, _, copy, target, _ in sorted(writes, key=lambda write: write.step.path):
        base = index.file_at(work.tree, head, step.path)
        is_ignored = step.state.ignored if step.state else step.path in ignored and not base
        is_clean = base and base.mode == target.mode and (step.target is None or has_content(base, target.content))
        result: Result = "restored" if is_ignored else "clean" if is_clean else "modified"
        done.append(Done(step.path, result if target.mode else "deleted", _is_kept(copy)))
        if not is_ignored and not work.is_hidden(step.path) and (standing := undo_steps.load(work, copy)):
            sides[step.path] = standing, target
    return Preview(done, patches.between(work.tree, sides, patches.TO_READ))


def _copy_large_files(recorder: Recorder, work: Work, request: Request, cause_of: CauseOf) -> None:
    """The history copies a large file only when a call names it."""
    files = (file for file in work.files(request.pathspecs) if any(map(by(request.writer), file.owners)))
    for paths in index.batches([file.path for file in files if file.state.pending]):
        recorder.record(paths, cause_of, paths)


def _repair_copies(work: Work, request: Request) -> None:
    """The line owners mean nothing without the text. A file that is still as recorded can supply it again."""
    blobs = work.store.blobs
    for file in work.files(request.pathspecs):
        state, full = file.state, work.tree.full(file.path)
        wanted = filter(None, (state.copy.blob, state.stored))
        if state.pending or state.copy.mode == GITLINK or all(map(blobs.is_intact, wanted)):
            continue
        with suppress(OSError):  # `_prepare` then leaves the file
            backups.keep(blobs, full, replacing.snapshot(full))
            if state.stored and (content := blobs.get(state.copy.blob)):
                blobs.put(work.tree.as_stored({file.path: content}).get(file.path, content))


def _plan_turns(work: Work, request: Request, chosen: ChosenTurns, *, inherited: bool) -> tuple[Plan, list[Updated]]:
    plan = undo_turns.plan_turns(work, chosen, request.pathspecs, inherited=inherited, force=request.force)
    ignored = ignored_files.plan(work, chosen, request.pathspecs)
    planned = {step.path for step in plan.steps}  # a file may have been ignored for a part of the turn
    plan.steps.extend(step for step in ignored.steps if step.path not in planned)
    plan.left.extend(ignored.left)
    return plan, ignored.updated


def _is_possible(step: Step, staged: TreeEntry | None, request: Request, left: list[Left]) -> bool:
    if staged and not staged.mode:
        left.append(Left(step.path, "conflict"))
    elif step.state and not _is_kept(step.state.copy) and not request.force:
        left.append(Left(step.path, "no_copy"))
    else:
        return True
    return False


def _is_kept(copy: Copy) -> bool:
    return not copy.mode or (bool(copy.blob) and not copy.outdated)


def _only_relabels(step: Step, file: FileWork | None) -> bool:
    return file is not None and not step.raw and step.target == Blob(file.mode, file.content)


def _result(work: Work, path: str) -> Result:
    full = work.tree.full(path)
    if not os.path.islink(full) and not os.path.isfile(full):  # a directory may have come back in its place
        return "deleted"
    state = work.store.file(work.worktree, path)
    return "clean" if state is None else "restored" if state.ignored else "modified"


def _writers(work: Work, path: str) -> list[str]:
    state = work.store.file(work.worktree, path)
    return names_of(state.ownership.owners) if state and not state.ignored else []


# ---- the files ----


def _first_in_a_row(work: Work, path: str, request: Request, since: float) -> Entry | None:
    """The first of the writer's latest changes in a row since that time; None if no copy was made before it."""
    first = None
    for entry in (stored.entry for stored in work.store.entries_of(work.worktree, path)):
        if entry.at < since or entry.undone or not by(request.writer)(entry.writer):
            break
        first = entry
    return first if first and first.before and first.before.mode else None


def _with_earlier_line_ends(work: Work, step: Step, first: Entry | None, request: Request) -> Step:
    """A writer who converts a file's line ends also converts those of the others' lines, which stay theirs."""
    if step.raw or not (step.target and step.target.content and step.state and first and first.before):
        return step
    if step.state.stored or any(map(by(request.writer), first.owners)):
        return step
    earlier = undo_steps.load(work, first.before)
    if earlier and earlier.content and line_ends.are_all_that_differs(earlier.content, step.target.content):
        return step._replace(target=step.target._replace(content=earlier.content))
    return step


def _prepare(
    work: Work,
    steps: Sequence[Step],
    files: Mapping[str, FileWork],
    earlier: Mapping[str, Copy | None],
    left: list[Left],
) -> list[_Write]:
    """The steps whose files are as recorded, and have a copy that can be read back."""
    targets = _in_worktree_form(work, steps, files, earlier)
    writes = []
    for step in steps:
        file, target = files.get(step.path), targets[step.path]
        try:
            standing, copy = _copy(work, step)
        except OSError as error:
            left.append(_failed(step, error))
            continue
        model = earlier[step.path] or copy
        if not earlier[step.path] and file and file.mode == target.mode != git_mode(copy.mode):
            target = target._replace(mode=git_mode(copy.mode))  # with core.fileMode off, Git's mode says nothing
        writes.append(_Write(step, standing, copy, target, model))
    return writes


def _copy(work: Work, step: Step) -> tuple[Snapshot, Copy]:
    """What stands there, and its copy. Raises: OSError."""
    full, state = work.tree.full(step.path), step.state
    standing = Snapshot() if work.tree.is_beyond_link(step.path) else replacing.snapshot(full)
    # A turn may have left a file as HEAD has it, and the history keeps no copy of those.
    copy = state.copy if state else Copy(standing.mode, standing.size, standing.blob, time.time())
    if not work.is_as_recorded(step.path, state) or (_is_kept(copy) and copy.blob != standing.blob):
        raise Changed
    if copy.mode and _is_kept(copy):
        backups.keep(work.store.blobs, full, standing)
    return standing, copy


def _write(work: Work, writes: Sequence[_Write], left: list[Left]) -> list[Step]:
    """Returns the steps that were taken. Deletions come first, since a directory may have replaced a file."""
    written = []
    with Replacer(work.store.folder) as replacer:
        for step, standing, _, target, model in sorted(writes, key=lambda write: bool(write.target.mode)):
            try:
                if target.mode:
                    worktree_files.write(replacer, work.tree, step.path, standing, target, model)
                else:
                    worktree_files.delete(replacer, work.tree, step.path, standing)
            except OSError as error:
                left.append(_failed(step, error))
            else:
                written.append(step)
        paths = {step.path for step in written}
        for write in writes:
            step = write.step
            if step.moves_to and step.path in paths and step.moves_to not in paths and _put_back(work, replacer, write):
                written.remove(step)
    return written


def _put_back(work: Work, replacer: Replacer, deletion: _Write) -> bool:
    """A file that could not get its old name back keeps the new one. Returns whether it is there again."""
    with suppress(OSError):
        if content := undo_steps.load(work, deletion.copy):
            worktree_files.write(replacer, work.tree, deletion.step.path, Snapshot(), content, deletion.copy)
            return True
    return False


def _failed(step: Step, error: OSError) -> Left:
    return Left(step.path, "failed", detail=error.strerror or str(error))


def _in_worktree_form(
    work: Work, steps: Sequence[Step], files: Mapping[str, FileWork], earlier: Mapping[str, Copy | None]
) -> dict[str, Blob]:
    ready: dict[str, Blob] = {}
    for_git: dict[str, TreeEntry | Blob] = {}
    models: dict[str, bytes] = {}
    for step in steps:
        file, target, copy = files.get(step.path), step.target, earlier[step.path]
        model = work.store.blobs.get(copy.blob) if copy and copy.blob and not step.raw else None
        models |= {step.path: model} if model else {}
        if target is None:
            ready[step.path] = Blob(0, b"")
            for_git |= {step.path: file.base} if file and file.base else {}
        elif step.raw or file is None or (file.mode and not file.state.stored and b"\r\n" not in (model or b"")):
            ready[step.path] = target
        else:
            for_git[step.path] = target
    return ready | worktree_files.checked_out(work.tree, for_git, models)


# ---- the history ----


def _record(
    recorder: Recorder, request: Request, steps: Sequence[Step], copies: Mapping[str, Copy], cause_of: CauseOf
) -> None:
    """Each file gets one entry, marked as an undo."""
    store, by_path = recorder.store, {step.path: step for step in steps}
    call, reason = f"undo-{os.urandom(6).hex()}", f"undo of {request.writer}"
    writer = PERSON if request.writer == YOU else Writer((request.writer,))

    def cause(reading: Reading) -> Cause:
        step = by_path.get(reading.path)
        return Cause(step.heir or writer, call, reason, restores=True) if step else cause_of(reading)

    for paths in index.batches(by_path):
        recorder.record(paths, cause, paths)
    with store.transaction():
        for step in steps:
            newest = store.latest_entries_of(recorder.id, step.path, limit=1)
            own = next((one for one in newest if one.entry.call == call), None)
            entry = own.entry if own else Entry(time.time(), call=call, reason=reason)
            # A turn may have left the file as HEAD has it, and then there is no state.
            undone = step.state or FileState(copies[step.path], Stamp(), Ownership(), entry.at)
            entry = replace(entry, writer=request.acting, before=copies[step.path], removal=True, undone=undone)
            store.put_entry(recorder.id, step.path, entry, replaces=own.id if own else None)


def _set_owners(work: Work, step: Step) -> None:
    """The recorder has inferred the owners from a diff. These are exact."""
    file = work.file(step.path)
    if file and step.owned:
        lines = step.owned.lines
        if lines is None and file.is_filtered and len(step.owned.whole) == 1:  # this keeps the counts of its lines
            (owner,) = step.owned.whole
            relabel.files(work.store, work.worktree, [step.path], lambda _: owner)
        elif lines is None or b"".join(line_owners.current(lines)) == file.content:
            work.store.put_file(work.worktree, step.path, replace(file.state, ownership=Ownership.of(step.owned)))
