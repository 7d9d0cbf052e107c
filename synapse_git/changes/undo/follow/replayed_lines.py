"""Prepare the lines of a replayed file for the undo of some turns. Start at `added_to`.

A "turn" is an agent's work on one prompt. A "replay" applies a file's recorded writes again, with each turn as a
separate writer. Its result lists all lines, also the removed ones, with who added and removed each. If turn 2 has
changed a limit, it gives:

    Line(b"limit = 30", removed_by={turn 2})
    Line(b"limit = 25", added_by={turn 2})

An earlier undo appears as the writer `UNDO`. ``turns.writers`` are the turns being undone, and ``turns.strip`` takes
them out of a set of writers. This module does no I/O.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace
from itertools import groupby, takewhile

from synapse_git.changes.turns import file_versions
from synapse_git.changes.turns.file_versions import MISSING, Write
from synapse_git.changes.undo.choose.turn_choice import UNDO, ChosenTurns
from synapse_git.changes.undo.model import added_layout
from synapse_git.changes.undo.model.parts import FilePart, Outdated, Timeline
from synapse_git.changes.undo.request import KeptChange, LineRange
from synapse_git.history.lines import line_owners, line_refactorings
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writers


def added_to(part: FilePart, turns: ChosenTurns, replayed: Sequence[Line], writes: Sequence[Write]) -> FilePart:
    """Return ``part``, the facts about a file, with the ``replayed`` lines that its ``writes`` have led to."""
    remaining, has_undone_lines = _without_undone(replayed, turns.writers)
    # A turn added a function, and a formatter then put blank lines around it. Those are undone with the function, so
    # they are given to the turn and listed in `taken_along`.
    before_others_wrote = MISSING
    for write in takewhile(lambda write: write.writer in turns.writers, writes):
        before_others_wrote = write.result or MISSING
    lines = added_layout.given_to_turns(remaining, turns.strip, before_others_wrote.content or b"")
    layout = {old.text for old, new in zip(remaining, lines, strict=True) if old != new}
    part = replace(part, lines=lines, taken_along=part.taken_along | layout)
    # The formatter may also have joined a line of the turn with a new line of Ben's. That line stays, and is reported.
    if sharers := added_layout.sharers(lines, turns.strip):
        part = replace(part, shared=KeptChange(part.path, "shared", turns.names_of(sharers)))
    if has_undone_lines or any(line_refactorings.replaced(lines)):
        # If the turns' lines are missing, `lookalikes` tells the user that somebody wrote them again. Here the reason
        # is another: an undo took them out, or others replaced lines that the turns had only refactored.
        part = replace(part, lookalikes=None)
    return part


def _without_undone(lines: Sequence[Line], turns: Writers) -> tuple[list[Line], bool]:
    """Keep a replaced line from coming back, if an earlier undo has already removed its replacement.

    Turn 1 added `limit = 30`, and turn 2 made it `limit = 25`. The undo of turn 1 then took that line out. The undo of
    turn 2 must not bring `limit = 30` back, so that line is marked as removed by `UNDO`:

    >>> from synapse_git.history.lines.writers import Writer
    >>> turn, undo = frozenset({Writer(("turn 2",))}), frozenset({UNDO})
    >>> lines = [Line(b"limit = 30", removed_by=turn), Line(b"limit = 25", added_by=turn, removed_by=undo)]
    >>> lines, has_undone = _without_undone(lines, turn)
    >>> lines[0].removed_by == undo, has_undone
    (True, True)

    The second result is true if an undo has removed all that the turns added in some run of changed lines.
    """
    result = []
    has_undone_lines = False
    for _, group in groupby(lines, line_owners.is_changed):
        block = list(group)
        removers = {line.removed_by for line in block if line.added_by and line.added_by <= turns}
        is_undone = removers == {frozenset({UNDO})}
        has_undone_lines |= is_undone
        for line in block:
            stays_removed = is_undone and line.removed_by and line.removed_by <= turns
            result.append(line._replace(removed_by=frozenset({UNDO})) if stays_removed else line)
    return result, has_undone_lines


def outdated_version(timeline: Timeline, turns: ChosenTurns) -> Outdated | None:
    """Return the lines from before the turns, together with the turns that have been undone since.

    Say turn 1 adds `import os`, turn 2 edits the file, and turn 1 is undone. The version before turn 2 still has
    `import os`. The undo of turn 2 can go back to that version only if it leaves out the lines of turn 1.

    Return None if nothing was undone, or if the file has a later change that was not undone.
    """
    earlier_writes = list(takewhile(lambda write: write.writer not in turns.writers, timeline.writes))
    later_writers = turns.strip(frozenset(write.writer for write in timeline.writes[len(earlier_writes) :]))
    # If a write is an undo, `undoes` has the turns that it took out.
    undone = NOBODY.union(*(write.undoes for write in timeline.writes))
    if not undone or later_writers - undone - {UNDO}:
        return None
    lines = file_versions.replayed(timeline.first, earlier_writes)
    return Outdated(lines, undone) if lines else None


def ranges_of(path: str, texts: Collection[bytes], lines: Sequence[Line], turns: Writers) -> list[LineRange]:
    """Return the ranges of line numbers in which ``turns`` have added lines with these ``texts``."""
    ranges: list[LineRange] = []
    for number, line in enumerate((line for line in lines if not line.removed_by), 1):
        if line.text not in texts or not line.added_by & turns:
            continue
        if ranges and ranges[-1].last == number - 1:
            ranges[-1] = ranges[-1]._replace(last=number)
        else:
            ranges.append(LineRange(path, number, number))
    return ranges
