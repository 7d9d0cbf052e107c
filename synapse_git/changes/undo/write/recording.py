"""Record an undo in the history: one entry for each file, and the owners of its lines."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from itertools import groupby

from msgspec.structs import replace

from synapse_git.changes.plumbing import index
from synapse_git.changes.separability.cuts import Paths
from synapse_git.changes.turns import file_versions
from synapse_git.changes.uncommitted.checkout_work import FileWork, Work
from synapse_git.changes.undo.choose.choice import owner_filter
from synapse_git.changes.undo.model import hunks
from synapse_git.changes.undo.model import steps as undo_steps
from synapse_git.changes.undo.model.steps import UndoStep
from synapse_git.changes.undo.request import (
    UndoRequest,
)
from synapse_git.history.lines import import_owners, line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import PERSON, Cause, Writer
from synapse_git.history.recording import relabel
from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.recording.losses.earlier_writers import EarlierWriters
from synapse_git.history.recording.recorder import CauseOf, Recorder
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import UNDO_CALL, UNDO_REASON, Copy, Entry, FileState, Stamp


def cause_for(step: UndoStep, request: UndoRequest, undo_id: str, since: float) -> Cause:
    """The undone writer takes its own lines out, so they leave no trace. Undoing a commit is the actor's change."""
    writer = request.acting if step.is_committed else request.undone_writer
    call, reason = UNDO_CALL + undo_id, UNDO_REASON + request.writer
    if request.is_move:
        reason = f"split of {request.writer}"
    return Cause(writer, call, reason, restores=True, undoes_since=since, reverts_commit=step.is_committed)


def record(
    recorder: Recorder,
    request: UndoRequest,
    steps: Sequence[UndoStep],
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
            if step.is_part:
                entry = replace(entry, partly_undone_turns=tuple(turns))
            else:
                entry = replace(entry, undone_turns=tuple((request.writer, number) for number in turns))
            store.put_entry(recorder.id, step.path, entry, replaces=own.id if own else None)


def with_exact_owners(
    work: Work, step: UndoStep, file: FileWork | None, request: UndoRequest, cause: Cause
) -> UndoStep:
    """The undo of turns knows where it changes the file, but not whose the other lines are."""
    is_exact = step.places or (step.is_committed and step.target and undo_steps.is_text(step.target))
    if step.owned or not (is_exact and step.target and file):
        return step
    lines = file.owned.lines
    if file.origin or not lines:
        return step
    content = step.target.content or b""
    texts = line_matching.split(content.replace(b"\r\n", b"\n") if file.state.stored else content)
    if step.is_committed:
        # The writer's uncommitted changes go first. Otherwise they would stay on record, as rewritten by the actor.
        strip = owner_filter(request, inherited=True)
        chosen = hunks.only_differing(texts, lines, strip)
        _, lines = hunks.without(Paths(step.path, step.path, step.path), chosen, strip)
    lines = list(import_owners.reorder_through(lines, texts))  # each name that stays keeps its writer
    at_places = file_versions.hunks_at(step.places, line_owners.current(lines), texts)
    written = line_owners.write(lines, cause.writer, texts, exact=True, hunks=at_places)
    known, result = set(lines), []
    settled = EarlierWriters(work.store, work.worktree, work.tree, step.path, cause).assign_fresh(written.lines)
    if request.with_corrections:
        settled = _without_corrected_lines(settled, known, request)
    for line in settled:
        # Somebody else's line that goes has moved back to another file. A trace here would double it later.
        leaves_no_trace = any(map(request.selects, line.added_by)) or (line.added_by and not step.is_committed)
        is_undone = line.removed_by and line not in known and leaves_no_trace
        if not is_undone:
            result.append(line)
    return step._replace(owned=file.owned._replace(lines=result))


def _without_corrected_lines(lines: Sequence[Line], known: set[Line], request: UndoRequest) -> list[Line]:
    """Where a correction goes, forget the agent's line that it had replaced. ``known``: the lines before the undo."""
    result = []
    for _, group in groupby(lines, line_owners.is_changed):
        block = list(group)
        loses_correction = any(PERSON in line.added_by and line.removed_by and line not in known for line in block)
        for line in block:
            was_corrected = PERSON in line.removed_by and any(map(request.selects, line.added_by))
            if not (loses_correction and was_corrected):
                result.append(line)
    return result


def set_owners(work: Work, step: UndoStep, actor: Writer, *, was_clean: bool) -> None:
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
