"""Take one writer's changes out of a checkout and its index, and record that so that `recover` can reverse it."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.changes.dividing import unchecked
from synapse_git.changes.dividing.cuts import Paths
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns import file_versions
from synapse_git.changes.undo import by_writer, hunks, others_lines, planning
from synapse_git.changes.undo import steps as undo_steps
from synapse_git.changes.undo.planning import Plan
from synapse_git.changes.undo.request import Done, Left, Outcome, Preview, Request, Result, Unstaged
from synapse_git.changes.undo.steps import Step
from synapse_git.changes.undo.unstaging import Unstaging
from synapse_git.changes.work import patches, worktree_files
from synapse_git.changes.work.checkout_work import Blob, FileWork, Work, names_of
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.writers import PERSON, Cause, Writer
from synapse_git.history.recording import relabel
from synapse_git.history.recording.checkout.reading import Reading, has_content
from synapse_git.history.recording.checkout.working_tree import git_mode
from synapse_git.history.recording.losses.earlier_writers import EarlierWriters
from synapse_git.history.recording.recorder import CauseOf, Recorder
from synapse_git.history.recovery import backups
from synapse_git.history.storage import replacing
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import UNDO_CALL, Copy, Entry, FileState, Stamp
from synapse_git.history.storage.replacing import Changed, Replacer, Snapshot
from synapse_git.repo import refs
from synapse_git.repo.git_objects import GITLINK, TreeEntry

_LOCK_PATIENCE_S = 3.0

RequireYes = Callable[[Sequence[str]], None]
"""Gets the paths in which a forced undo would remove the person's lines. It raises unless they have agreed."""


class _Write(NamedTuple):
    """``standing``, whose copy is ``copy``, becomes ``target``, with the permissions of ``model``."""

    step: Step
    standing: Snapshot
    copy: Copy
    target: Blob
    model: Copy


def undo(recorder: Recorder, request: Request, cause_of: CauseOf, require_yes: RequireYes | None = None) -> Outcome:
    """All of it or, if there is an obstacle, nothing. Nobody else may use ``recorder`` meanwhile.

    ``cause_of``: for other writers' changes. ``require_yes``: for an agent's request.
    Raises: CheckoutError, UsageError.
    """
    work = Work.of(recorder)
    work.take_uncertain([request.writer], request.pathspecs, with_doubtful=False)
    if request.is_move and request.actor:
        work.take_corrections(request.selects)
    with index.locked(work.tree, _LOCK_PATIENCE_S):
        _copy_large_files(recorder, work, request, cause_of)
        _repair_copies(work, request)
        plan = planning.plan(work, request)
        outcome = _outcome_so_far(work, request, plan)._replace(changes=plan.changes)
        if request.lists_changes:
            return outcome._replace(left=_sorted([*plan.obstacles, *plan.left]))
        with index.private_copy(work.tree) as real:
            staged = real.entries([step.path for step in plan.steps])
        steps = [step for step in plan.steps if _is_possible(step, staged.get(step.path), request, plan.obstacles)]
        files = {step.path: file for step in steps if (file := work.file(step.path))}
        relabelled = [step for step in steps if _only_relabels(step, files.get(step.path))]
        changing = [step for step in steps if not _only_relabels(step, files.get(step.path))]
        since = plan.turns.start if plan.turns else 0.0
        earlier = {step.path: _before_writer(work, step.path, request, since) for step in changing}
        writes = _prepare(work, changing, files, earlier, plan.obstacles)
        writes = _without_newly_changed(recorder, writes, cause_of, plan.obstacles)
        if plan.obstacles and not request.force:
            preview = Preview([], b"") if request.dry_run else None
            return outcome._replace(left=_sorted(plan.obstacles), ignored=(), preview=preview, refused=True)
        outcome = outcome._replace(unchecked=unchecked.paths(plan.cuts))
        left = [*plan.obstacles, *plan.left]
        if request.dry_run:
            return outcome._replace(left=_sorted(left), preview=_preview(work, writes, plan))
        if request.force and require_yes:
            at_stake = others_lines.persons_at_stake(work, request, [write.step for write in writes])
            if at_stake:
                require_yes(at_stake)
        copies = {write.step.path: write.copy for write in writes}
        targets = {write.step.path: write.target for write in writes}
        unstaging = Unstaging(work, files, staged, plan.strip, request)
        unstaging.begin([write.step for write in writes], targets, plan.trails)
        undo_id = os.urandom(4).hex()
        causes = {step.path: _cause(step, request, undo_id, since) for step in changing}
        exact = {}
        for step in changing:
            exact[step.path] = _with_exact_owners(work, step, files.get(step.path), request, causes[step.path])
        written = _write(work, writes, left)
        _record(recorder, request, written, copies, causes, cause_of, outcome.turns)
        carried = {step.moves_to for step in written if step.state}
        for step in (*written, *relabelled):
            was_clean = not step.state and step.path not in carried
            _set_owners(work, exact.get(step.path, step), request.acting, was_clean=was_clean)
        unstaging.end([step.path for step in written])
    done, unstaged = [], []
    for path in sorted(step.path for step in written):
        done.append(_done(plan, path, _result(work, path), copies[path], _writers(work, path)))
        if path in unstaging.kept_at:
            unstaged.append(Unstaged(path, unstaging.kept_at[path]))
    return outcome._replace(done=done, left=_sorted(left), unstaged=unstaged, id=undo_id if done else "")


def _outcome_so_far(work: Work, request: Request, plan: Plan) -> Outcome:
    if plan.turns is None:
        return Outcome([], [])
    earlier_turn = planning.earlier_turn(work, request, plan.turns) if plan.is_empty else 0
    numbers = [turn.number for turn in plan.turns.turns]
    return Outcome([], [], plan.ignored, turns=numbers, earlier_turn=earlier_turn)


def _done(plan: Plan, path: str, result: Result, copy: Copy, writers: Sequence[str] | None = None) -> Done:
    is_committed = result != "clean" and any(step.is_committed and step.path == path for step in plan.steps)
    return Done(path, result, _is_kept(copy), writers, path in plan.guessed, path in plan.with_markers, is_committed)


def _sorted(left: Sequence[Left]) -> list[Left]:
    return sorted(left, key=lambda place: (place.path, place.line))


def _preview(work: Work, writes: Sequence[_Write], plan: Plan) -> Preview:
    """Ignored files may hold secrets, so they are only named."""
    done, sides, head = [], {}, refs.head(work.tree.git_dir)
    ignored = work.tree.ignored([write.step.path for write in writes if write.step.state is None])
    for step, _, copy, target, _ in sorted(writes, key=lambda write: write.step.path):
        base = index.file_at(work.tree, head, step.path)
        is_ignored = step.state.ignored if step.state else step.path in ignored and not base
        is_clean = base and base.mode == target.mode and (step.target is None or has_content(base, target.content))
        result: Result = "restored" if is_ignored else "clean" if is_clean else "modified"
        done.append(_done(plan, step.path, result if target.mode else "deleted", copy))
        if not is_ignored and not work.is_hidden(step.path) and (standing := undo_steps.load(work, copy)):
            sides[step.path] = standing, target
    return Preview(done, patches.between(work.tree, sides, patches.TO_READ))


def _copy_large_files(recorder: Recorder, work: Work, request: Request, cause_of: CauseOf) -> None:
    """The history copies a large file only when a call names it."""
    files = (file for file in work.files(request.pathspecs) if any(map(request.selects, file.owners)))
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
    is_file = os.path.islink(full) or os.path.isfile(full)  # a directory may have come back in its place
    if not is_file or work.tree.is_alias(path):
        return "deleted"
    state = work.store.file(work.worktree, path)
    return "clean" if state is None else "restored" if state.ignored else "modified"


def _writers(work: Work, path: str) -> list[str]:
    state = work.store.file(work.worktree, path)
    return names_of(state.ownership.owners) if state and not state.ignored else []


# ---- the files ----


def _before_writer(work: Work, path: str, request: Request, since: float) -> Copy | None:
    """The file before the writer's latest changes in a row since that time. It has the permissions and line ends."""
    copy = None
    for stored in work.store.entries_of(work.worktree, path):
        entry = stored.entry
        if entry.at < since or entry.undone or not request.selects(entry.writer):
            break
        copy = entry.before
    return copy if copy and copy.mode else None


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
    standing = Snapshot() if work.tree.is_alias(step.path) else replacing.snapshot(full)
    # A turn may have left a file as HEAD has it, and the history keeps no copy of those.
    copy = state.copy if state else Copy(standing.mode, standing.size, standing.blob, time.time())
    if not work.is_as_recorded(step.path, state) or (_is_kept(copy) and copy.blob != standing.blob):
        raise Changed
    if copy.mode and _is_kept(copy):
        backups.keep(work.store.blobs, full, standing)
    return standing, copy


def _without_newly_changed(
    recorder: Recorder, writes: Sequence[_Write], cause_of: CauseOf, left: list[Left]
) -> list[_Write]:
    """Leave the files that were clean for the plan, and were saved since. They have no record for `_copy` to compare.

    A save after this check differs from the snapshot, which the replacer notices.
    """
    for paths in index.batches([write.step.path for write in writes if write.step.state is None]):
        recorder.record(paths, cause_of)
    unchanged = []
    for write in writes:
        if write.step.state is None and recorder.store.file(recorder.id, write.step.path):
            left.append(_failed(write.step, Changed()))
        else:
            unchanged.append(write)
    return unchanged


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


def _cause(step: Step, request: Request, undo_id: str, since: float) -> Cause:
    """The undone writer takes its own lines out, so they leave no trace. Undoing a commit is the actor's change."""
    writer = request.acting if step.is_committed else request.undone_writer
    call, reason = UNDO_CALL + undo_id, f"undo of {request.writer}"
    return Cause(writer, call, reason, restores=True, undoes_since=since, reverts_commit=step.is_committed)


def _record(
    recorder: Recorder,
    request: Request,
    steps: Sequence[Step],
    copies: Mapping[str, Copy],
    causes: Mapping[str, Cause],
    cause_of: CauseOf,
    turns: Sequence[int],
) -> None:
    """Give each file one entry, marked as an undo."""
    store, by_path = recorder.store, {step.path: step for step in steps}

    def cause(reading: Reading) -> Cause:
        return causes[reading.path] if reading.path in by_path else cause_of(reading)

    for paths in index.batches(by_path):
        recorder.record(paths, cause, paths)
    with store.transaction():
        for step in steps:
            call, reason = causes[step.path].call, causes[step.path].reason
            newest = store.latest_entries_of(recorder.id, step.path, limit=1)
            own = next((one for one in newest if one.entry.call == call), None)
            entry = own.entry if own else Entry(time.time(), call=call, reason=reason)
            # A turn may have left the file as HEAD has it, and then there is no state.
            undone = step.state or FileState(copies[step.path], Stamp(), Ownership(), entry.at)
            entry = replace(
                entry, writer=request.acting, before=copies[step.path], removal=True, undone=undone, places=step.places
            )
            if not step.is_part:
                entry = replace(entry, undone_turns=tuple((request.writer, number) for number in turns))
            store.put_entry(recorder.id, step.path, entry, replaces=own.id if own else None)


def _with_exact_owners(work: Work, step: Step, file: FileWork | None, request: Request, cause: Cause) -> Step:
    """The undo of turns knows where it changes the file, but not whose the other lines are."""
    lines = file.owned.lines if file and not file.origin else None
    is_exact = step.places or (step.is_committed and step.target and undo_steps.is_text(step.target))
    if step.owned or not (is_exact and step.target and file and lines):
        return step
    content = step.target.content or b""
    texts = line_matching.split(content.replace(b"\r\n", b"\n") if file.state.stored else content)
    if step.is_committed:
        # The writer's uncommitted changes go first. Otherwise they would stay on record, as rewritten by the actor.
        strip = by_writer.stripper(request, inherited=True)
        chosen = hunks.only_differing(texts, lines, strip)
        _, lines = hunks.without(Paths(step.path, step.path, step.path), chosen, strip)
    at_places = file_versions.hunks_at(step.places, line_owners.current(lines), texts)
    written = line_owners.write(lines, cause.writer, texts, exact=True, hunks=at_places)
    known, result = set(lines), []
    for line in EarlierWriters(work.store, work.worktree, work.tree, step.path, cause).settle(written.lines):
        # Somebody else's line that goes has moved back to another file. A trace here would double it later.
        leaves_no_trace = any(map(request.selects, line.added_by)) or (line.added_by and not step.is_committed)
        is_undone = line.removed_by and line not in known and leaves_no_trace
        if not is_undone:
            result.append(line)
    return step._replace(owned=file.owned._replace(lines=result))


def _set_owners(work: Work, step: Step, actor: Writer, *, was_clean: bool) -> None:
    """The recorder has inferred the owners from a diff. These are exact. ``was_clean``: it had none before."""
    file = work.file(step.path)
    if file and step.is_committed and was_clean:
        relabel.files(work.store, work.worktree, [step.path], lambda owner: owner if owner == PERSON else actor)
    elif file and step.owned:
        lines = step.owned.lines
        if lines is None and file.is_filtered and len(step.owned.whole) == 1:  # this keeps the counts of its lines
            (owner,) = step.owned.whole
            relabel.files(work.store, work.worktree, [step.path], lambda _: owner)
        elif lines is None or b"".join(line_owners.current(lines)) == file.content:
            work.store.put_file(work.worktree, step.path, replace(file.state, ownership=Ownership.of(step.owned)))
