"""Attribute others' amendments of an agent's lines to the turns being undone, so that both are undone together.

A "turn" is an agent's work on one prompt. Say a turn adds a line, and a commit hook reformats it. Undoing the turn
should remove the reformatted line too. This always applies to commit hooks, and on request to the user's corrections.

Start at `take_along`, which splits such a write in two. If the hook has changed the quotes in a line of the turn and in
an older line, the first write changes only the turn's line, and counts as the turn's. The second changes the older
line, and keeps its writer. A `Write` has a writer and the whole file that resulted. A `Line` has who added it
(``added_by``), which is empty for a line from before the writes.

This module decides by who wrote. `added_layout` decides by what was written, and so also covers a formatter in the
editor. This module does no I/O.
"""

from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from synapse_git.changes.turns import file_versions
from synapse_git.changes.turns.file_versions import Write
from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.checkout_work import Blob
from synapse_git.changes.undo.model import steps
from synapse_git.history.lines import line_corrections, line_matching, line_owners
from synapse_git.history.lines.line_matching import Hunk
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import PERSON, Writer, Writers

_Rule = Callable[[Sequence[Line], Hunk, Writer], list[bytes]]
"""A function that gets the file's lines, a hunk, and the writer that stands for the turns.

It returns the hunk's old lines, with only the amendments of the turns' lines applied.
"""


class Amended(NamedTuple):
    """A file's writes, after amendments were attributed to the turns.

    Attributes:
        by_hooks: the texts of the lines that commit hooks wrote, and that now count as the turns'.
        corrections: the texts of the lines that the user corrected, and that now count as the turns'.
    """

    writes: Sequence[Write]
    by_hooks: frozenset[bytes] = frozenset()
    corrections: frozenset[bytes] = frozenset()


def take_along(
    first: Blob, writes: Sequence[Write], turns: Writers, by_hooks: Collection[Write], *, with_corrections: bool
) -> Amended:
    """Return ``writes``, with each amendment of the turns' lines split off and attributed to the turns.

    Args:
        first: the version of the file before ``writes``.
        turns: the writers that stand for the turns being undone.
        by_hooks: those of ``writes`` that commit hooks made.
        with_corrections: also treat the user's corrections as amendments.
    """
    if not (by_hooks or with_corrections):
        return Amended(writes)
    # The turns are undone together, so one of them can stand for all.
    turn = min(turns)
    lines = line_owners.from_head(_texts(first))
    result = []
    texts_by_rule: dict[_Rule, set[bytes]] = {_rewritten_by_hooks: set(), _corrected: set()}
    for write in writes:
        version = write.result
        # Give up if a version was not kept, or is not text.
        if version is None or (version.exists and not steps.is_text(version)):
            return Amended(writes)
        rule: _Rule | None = None
        if write in by_hooks:
            rule = _rewritten_by_hooks
        elif with_corrections and write.writer == PERSON:
            rule = _corrected
        if rule and version.exists:
            before = line_owners.current(lines)
            amended = Blob(version.mode, _amended(lines, _texts(version), turn, rule))
            if _texts(amended) != before:
                texts_by_rule[rule] |= set(_texts(amended)).difference(before)
                result.append(Write(turn, amended))
                lines = file_versions.written(lines, turn, _texts(amended), ())
                # The whole write was an amendment, so there is no second part.
                if amended == version:
                    continue
        result.append(write)
        writer = turn if write.writer in turns else write.writer
        # Track who owns each line after this write. If the write is an undo, drop the undone writers' changes, provided
        # that this gives the same text.
        after_undo = file_versions.after_undo(lines, write.undoes, _texts(version))
        lines = after_undo or file_versions.written(lines, writer, _texts(version), write.places)
    return Amended(result, frozenset(texts_by_rule[_rewritten_by_hooks]), frozenset(texts_by_rule[_corrected]))


def _amended(lines: Sequence[Line], new: Sequence[bytes], turn: Writer, rule: _Rule) -> bytes:
    """Return the content of ``lines`` with only those changes towards ``new`` that ``rule`` accepts as amendments."""
    present = [line for line in lines if not line.removed_by]
    texts = line_owners.current(present)
    for hunk in reversed(line_matching.hunks(texts, new)):
        texts[hunk.start : hunk.end] = rule(present, hunk, turn)
    return separation.join(texts)


def _rewritten_by_hooks(present: Sequence[Line], hunk: Hunk, turn: Writer) -> list[bytes]:
    """Return the old lines of a commit hook's ``hunk``, with only the changes to the turn's lines applied.

    The hook has changed the quotes in a line of the turn and in a line of HEAD:

    >>> turn = Writer(("turn 1",))
    >>> present = [Line(b"name = 'ana'", added_by=frozenset({turn})), Line(b"mode = 'fast'")]
    >>> _rewritten_by_hooks(present, Hunk(0, 2, [b'name = "ana"', b'mode = "fast"']), turn)
    [b'name = "ana"', b"mode = 'fast'"]
    """
    old = present[hunk.start : hunk.end]
    # An insertion belongs to the lines around it.
    concerned = old or present[max(hunk.start - 1, 0) : hunk.end + 1]
    if all(line.added_by == {turn} for line in concerned):
        return list(hunk.new)
    texts = line_owners.current(old)
    # The hunk also has others' lines, so compare it line by line. If the number of lines differs, lines were wrapped or
    # joined. Leave that to the later replay of the writes, which tracks it better.
    if len(old) == len(hunk.new):
        for at_old, at_new in line_matching.edited_pairs(texts, hunk.new):
            if at_old == at_new and old[at_old].added_by == {turn}:
                texts[at_old] = hunk.new[at_new]
    return texts


def _corrected(present: Sequence[Line], hunk: Hunk, turn: Writer) -> list[bytes]:
    """Return the old lines of the user's ``hunk``, with only the corrections of the turn's lines applied.

    The user has edited a line of the turn and a line of HEAD:

    >>> turn = Writer(("turn 1",))
    >>> present = [Line(b"limit = 30", added_by=frozenset({turn})), Line(b"print(total, end)")]
    >>> _corrected(present, Hunk(0, 2, [b"limit = 25", b"print(total, sep)"]), turn)
    [b'limit = 25', b'print(total, end)']

    A line that the user inserts between two lines of the turn is a correction too:

    >>> present = [Line(b"lock()", added_by=frozenset({turn})), Line(b"save()", added_by=frozenset({turn}))]
    >>> _corrected(present, Hunk(1, 1, [b"check()"]), turn)
    [b'check()']
    """
    old = present[hunk.start : hunk.end]
    # The agents who wrote the lines on both sides of the hunk. Text that the user adds between them is a correction.
    enclosing_agents = line_corrections.enclosing_agents(reversed(present[: hunk.start]), present[hunk.end :])
    if any(not line.added_by and line_matching.is_significant(line.text) for line in old):
        # Editing a line from before the turn is not a correction, even if it lies between two of the turn's lines.
        enclosing_agents = frozenset()
    corrections = line_corrections.find(dict(enumerate(old)), dict(enumerate(hunk.new)), enclosing_agents)
    corrected_texts = [hunk.new[row] for row in sorted(corrections.added) if turn in corrections.added[row]]
    texts = []
    for row, line in enumerate(old):
        if turn not in corrections.removed.get(row, ()):
            texts.append(line.text)
        elif corrected_texts:
            texts.append(corrected_texts.pop(0))
    return texts + corrected_texts


def _texts(version: Blob) -> list[bytes]:
    return line_matching.split(version.content or b"")
