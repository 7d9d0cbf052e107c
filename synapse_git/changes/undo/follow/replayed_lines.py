"""Prepare the lines of one file for the undo of some turns. A "turn" is an agent's work on one prompt.

To learn which turn wrote which line, the caller has "replayed" the file's recorded writes, with each turn as a separate
writer. The result lists all lines, also the removed ones. If turn 2 has changed a limit, it is:

    Line(b"limit = 30", removed_by={turn 2})
    Line(b"limit = 25", added_by={turn 2})

The "chosen" turns are those to undo. An earlier undo appears as the writer `UNDO`. Start at `fill_in`. This module does
no I/O.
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

_ONLY_AN_UNDO = frozenset({UNDO})


def fill_in(facts: FilePart, chosen: ChosenTurns, replayed: Sequence[Line], writes: Sequence[Write]) -> FilePart:
    """Return the ``facts`` about a file, completed with the lines from which the undo builds the new content.

    ``replayed`` is the result of replaying ``writes``.
    """
    lines = _with_earlier_undos_kept(replayed, chosen.writers)
    facts = _with_formatting_as_the_turns(facts, lines, chosen, writes)
    facts = _with_report_of_shared_lines(facts, chosen)
    if _explains_missing_lines(replayed, facts.lines or (), chosen.writers):
        # `lookalikes` would give the user a wrong reason: that somebody has written the turns' lines again.
        facts = replace(facts, lookalikes=None)
    return facts


def _with_earlier_undos_kept(lines: Sequence[Line], chosen: Writers) -> list[Line]:
    """Keep a replaced line from coming back, if an earlier undo has already removed its replacement.

    Turn 1 added `limit = 30`, and turn 2 made it `limit = 25`. The undo of turn 1 then took that line out. The undo of
    turn 2 must not bring `limit = 30` back, so that line now counts as removed by the earlier undo:

    >>> from synapse_git.history.lines.writers import Writer
    >>> turn_2 = frozenset({Writer(("turn 2",))})
    >>> old = Line(b"limit = 30", removed_by=turn_2)
    >>> new = Line(b"limit = 25", added_by=turn_2, removed_by=_ONLY_AN_UNDO)
    >>> _with_earlier_undos_kept([old, new], turn_2)[0].removed_by == _ONLY_AN_UNDO
    True
    """
    result = []
    for hunk in _hunks(lines):
        is_already_undone = _is_already_undone(hunk, chosen)
        for line in hunk:
            if is_already_undone and _are_all_chosen(line.removed_by, chosen):
                result.append(line._replace(removed_by=_ONLY_AN_UNDO))
            else:
                result.append(line)
    return result


def _with_formatting_as_the_turns(
    facts: FilePart, lines: Sequence[Line], chosen: ChosenTurns, writes: Sequence[Write]
) -> FilePart:
    """Put ``lines`` into ``facts``, with a formatter's changes to the turns' code counted as the turns' own.

    Say a turn added a function, and a formatter then put blank lines around it. They are undone with the function.
    """
    unformatted = _content_before_others_wrote(writes, chosen.writers)
    reassigned = added_layout.given_to_turns(lines, chosen.strip, unformatted)
    formatters_texts = {old.text for old, new in zip(lines, reassigned, strict=True) if old != new}
    # `taken_along` lists the lines that the undo reverts although somebody else wrote them.
    return replace(facts, lines=reassigned, taken_along=facts.taken_along | formatters_texts)


def _with_report_of_shared_lines(facts: FilePart, chosen: ChosenTurns) -> FilePart:
    """Tell the user if a line stays because it is not only the turns', as when a formatter joined it with Ben's."""
    co_owners = added_layout.sharers(facts.lines or (), chosen.strip)
    if not co_owners:
        return facts
    return replace(facts, shared=KeptChange(facts.path, "shared", chosen.names_of(co_owners)))


def _explains_missing_lines(replayed: Sequence[Line], final_lines: Sequence[Line], chosen: Writers) -> bool:
    """Return true if the replay shows why lines of the chosen turns are no longer in the file."""
    if any(_is_already_undone(hunk, chosen) for hunk in _hunks(replayed)):
        return True
    # A turn only refactored a line, as from `load(path)` to `read(path)`, and somebody has replaced that line since.
    return any(line_refactorings.replaced(final_lines))


def _content_before_others_wrote(writes: Sequence[Write], chosen: Writers) -> bytes:
    """Return the file as the chosen turns left it before another writer's first write, or b"" if that came first."""
    version = MISSING
    for write in writes:
        if write.writer not in chosen:
            break
        version = write.result or MISSING
    return version.content or b""


def _hunks(lines: Sequence[Line]) -> list[list[Line]]:
    """Split ``lines`` into runs of changed lines, and the runs of unchanged lines between them."""
    return [list(run) for _, run in groupby(lines, line_owners.is_changed)]


def _is_already_undone(hunk: Sequence[Line], chosen: Writers) -> bool:
    """Return true if the chosen turns added lines in ``hunk``, and an earlier undo has removed all of those."""
    added = [line for line in hunk if _are_all_chosen(line.added_by, chosen)]
    return bool(added) and all(line.removed_by == _ONLY_AN_UNDO for line in added)


def _are_all_chosen(writers: Writers, chosen: Writers) -> bool:
    """Return true if there are ``writers``, and each is a chosen turn."""
    return bool(writers) and writers <= chosen


def outdated_version(timeline: Timeline, chosen: ChosenTurns) -> Outdated | None:
    """Return the file's lines from before the chosen turns, together with the turns that have been undone since.

    Say turn 1 adds `import os`, turn 2 edits the file, and turn 1 is undone. The version before turn 2 still has
    `import os`. The undo of turn 2 can go back to that version only if it leaves out the lines of turn 1.

    Return None if no turn was undone, or if the file has a later change that was not undone.
    """
    # If a write is an undo, `undoes` has the turns that it took out.
    undone_turns = NOBODY.union(*(write.undoes for write in timeline.writes))
    if not undone_turns:
        return None
    earlier_writes = list(takewhile(lambda write: write.writer not in chosen.writers, timeline.writes))
    later_writes = timeline.writes[len(earlier_writes) :]
    later_writers = frozenset(write.writer for write in later_writes)
    other_later_writers = chosen.strip(later_writers)  # without the chosen turns
    has_lasting_change = bool(other_later_writers - undone_turns - _ONLY_AN_UNDO)
    if has_lasting_change:
        return None
    earlier_lines = file_versions.replayed(timeline.first, earlier_writes)
    return Outdated(earlier_lines, undone_turns) if earlier_lines else None


def ranges_of(path: str, texts: Collection[bytes], lines: Sequence[Line], chosen: Writers) -> list[LineRange]:
    """Return the ranges of line numbers at which the chosen turns have added lines with these ``texts``."""
    present_lines = (line for line in lines if not line.removed_by)
    ranges: list[LineRange] = []
    for number, line in enumerate(present_lines, start=1):
        is_wanted = line.text in texts and line.added_by & chosen
        if not is_wanted:
            continue
        continues_last_range = bool(ranges) and ranges[-1].last == number - 1
        if continues_last_range:
            ranges[-1] = ranges[-1]._replace(last=number)
        else:
            ranges.append(LineRange(path, number, number))
    return ranges
