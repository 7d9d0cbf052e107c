"""Count what others have amended in the chosen turns' lines as the turns' own, so that it goes with them. Pure.

That always holds for a commit's hooks, and on request for the person's corrections. Such a write is split in two:
first its changes of the turns' lines, and then the rest, which keeps its writer.
This goes by who wrote. `added_layout` goes by what was written, and so also covers a formatter in the editor.
"""

from __future__ import annotations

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
"""From the file's lines, a hunk and the turn: the hunk's old lines, with only the amendments applied."""


class Amended(NamedTuple):
    """``by_hooks``, ``corrections``: the texts of the lines that count as the turns' in ``writes``."""

    writes: Sequence[Write]
    by_hooks: frozenset[bytes] = frozenset()
    corrections: frozenset[bytes] = frozenset()


def take_along(
    first: Blob, writes: Sequence[Write], turns: Writers, by_hooks: Collection[Write], *, with_corrections: bool
) -> Amended:
    """``writes``: those since the version ``first``. ``by_hooks``: the ones that a commit's hooks have made."""
    if not (by_hooks or with_corrections):
        return Amended(writes)
    turn = min(turns)  # stands for all of them
    lines = line_owners.from_head(_texts(first))
    result = []
    taken: dict[_Rule, set[bytes]] = {_rewritten_by_hooks: set(), _corrected: set()}
    for write in writes:
        version = write.result
        if version is None or (version.mode and not steps.is_text(version)):
            return Amended(writes)
        rule: _Rule | None = None
        if write in by_hooks:
            rule = _rewritten_by_hooks
        elif with_corrections and write.writer == PERSON:
            rule = _corrected
        if rule and version.mode:
            before = line_owners.current(lines)
            amended = Blob(version.mode, _amended(lines, _texts(version), turn, rule))
            if _texts(amended) != before:
                taken[rule] |= set(_texts(amended)).difference(before)
                result.append(Write(turn, amended))
                lines = file_versions.written(lines, turn, _texts(amended), ())
                if amended == version:
                    continue
        result.append(write)
        writer = turn if write.writer in turns else write.writer
        after_undo = file_versions.after_undo(lines, write.undoes, _texts(version))
        lines = after_undo or file_versions.written(lines, writer, _texts(version), write.places)
    return Amended(result, frozenset(taken[_rewritten_by_hooks]), frozenset(taken[_corrected]))


def _amended(lines: Sequence[Line], new: Sequence[bytes], turn: Writer, rule: _Rule) -> bytes:
    present = [line for line in lines if not line.removed_by]
    texts = line_owners.current(present)
    for hunk in reversed(line_matching.hunks(texts, new)):
        texts[hunk.start : hunk.end] = rule(present, hunk, turn)
    return separation.join(texts)


def _rewritten_by_hooks(present: Sequence[Line], hunk: Hunk, turn: Writer) -> list[bytes]:
    old = present[hunk.start : hunk.end]
    # An insertion belongs to the lines around it.
    concerned = old or present[max(hunk.start - 1, 0) : hunk.end + 1]
    if all(line.added_by == {turn} for line in concerned):
        return list(hunk.new)
    texts = line_owners.current(old)
    if len(old) == len(hunk.new):  # otherwise lines were wrapped or joined, which the replay follows better
        for at_old, at_new in line_matching.edited_pairs(texts, hunk.new):
            if at_old == at_new and old[at_old].added_by == {turn}:
                texts[at_old] = hunk.new[at_new]
    return texts


def _corrected(present: Sequence[Line], hunk: Hunk, turn: Writer) -> list[bytes]:
    old = present[hunk.start : hunk.end]
    around = line_corrections.enclosing_agents(reversed(present[: hunk.start]), present[hunk.end :])
    if any(not line.added_by and line_matching.is_significant(line.text) for line in old):
        around = frozenset()  # the edit of an older line is no correction, even between two of the turn's
    found = line_corrections.find(dict(enumerate(old)), dict(enumerate(hunk.new)), around)
    arriving = [hunk.new[row] for row in sorted(found.added) if turn in found.added[row]]
    texts = []
    for row, line in enumerate(old):
        if turn not in found.removed.get(row, ()):
            texts.append(line.text)
        elif arriving:
            texts.append(arriving.pop(0))
    return texts + arriving


def _texts(version: Blob) -> list[bytes]:
    return line_matching.split(version.content or b"")
