"""Undo a formatter's layout changes together with the lines that they were applied to.

Say an agent adds a function, and a formatter puts blank lines around it. Undoing the agent's turn (its work on one
prompt) should remove the blank lines too, so `given_to_turns` attributes them to that turn. A line that was only
indented or wrapped is already attributed to the turn before this module sees it.

The "owners" of a line are those who added or removed it. The function ``strip`` removes the turns being undone from a
set of owners. A "block" is a run of consecutive changed lines. This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby

from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_matching import equal_pairs, indentation, strings, unwrapped
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writers


def given_to_turns(lines: Sequence[Line], strip: OwnerFilter, written: bytes) -> list[Line]:
    """Return ``lines``, with the layout that a formatter added to the turns' lines attributed to the turns.

    Only owners change. ``written`` is the file as the turns left it, before anybody else wrote to it.
    """
    result = list(lines)
    if not strip(line_owners.owners(lines)):
        # Nobody else has changes in the file.
        return result
    for indexes in separation.blocks(lines):
        block = lines[indexes.start : indexes.stop]
        owners = line_owners.owners(block)
        turns = owners - strip(owners)
        if sharers(block, strip) and _is_only_rewrapped(block, written):
            block = [_owned_by(line, turns) for line in block]
        elif turns:
            block = _with_blank_lines(block, turns)
        result[indexes.start : indexes.stop] = block
    return result


def with_new_indentation(lines: Sequence[Line], strip: OwnerFilter) -> list[Line]:
    """If somebody has reindented the whole file, reindent the lines that the undo brings back in the same way."""
    if not strip(line_owners.owners(lines)):
        return list(lines)
    example_lines = _reindented(lines, strip)
    result = []
    for line in lines:
        is_returning = line.removed_by and not line.added_by and not strip(line.removed_by)
        if is_returning and line.text.strip() and (example := example_lines.get(indentation(line.text))):
            text = indentation(example.text) + line.text.lstrip()
            # Treat the old line as replaced by whoever reindented. Its reindented copy counts as removed by the turns,
            # so the undo brings back that copy.
            result += [line._replace(removed_by=example.added_by), Line(text, example.added_by, line.removed_by)]
        else:
            result.append(line)
    return result


def _reindented(lines: Sequence[Line], strip: OwnerFilter) -> dict[bytes, Line]:
    """Map each indentation that others have replaced to a line that has the new indentation.

    An indentation is included only if it was replaced by the same new one everywhere.
    """
    old = [line for line in lines if not line.added_by and strip(line.removed_by)]
    new = [line for line in lines if strip(line.added_by) and not line.removed_by]
    pairs = [(line, line) for line in lines if not line_owners.is_changed(line)]
    for at_old, at_new in equal_pairs([line.text.lstrip() for line in old], [line.text.lstrip() for line in new]):
        pairs.append((old[at_old], new[at_new]))
    outcomes: dict[bytes, dict[bytes, Line]] = {}
    for before, after in pairs:
        if before.text.strip():
            outcomes.setdefault(indentation(before.text), {})[indentation(after.text)] = after
    example_lines = {}
    for old_indentation, by_indentation in outcomes.items():
        if old_indentation and old_indentation not in by_indentation and len(by_indentation) == 1:
            (example_lines[old_indentation],) = by_indentation.values()
    return example_lines


def sharers(lines: Sequence[Line], strip: OwnerFilter) -> Writers:
    """Return the others who own a line together with the turns, as after joining it with a line of their own."""
    co_owners = NOBODY
    for line in lines:
        others = strip(line.added_by)
        if others != line.added_by and not line.removed_by:
            co_owners |= others
    return co_owners


def _is_only_rewrapped(block: Sequence[Line], written: bytes) -> bool:
    """Return true if the block has the text that the turns wrote, apart from how its lines are wrapped.

    The block must also have the same indentation as the lines that the undo would bring back.
    """
    now = b"".join(line_owners.current(block))
    earlier = b"".join(line.text for line in block if not line.added_by)
    text = unwrapped(now)
    has_no_new_text = text in unwrapped(written) and set(strings(now)) <= set(strings(written))
    kept_by_turns = [line.text for line in block if line.removed_by and line.text in written]
    has_all_text = all(unwrapped(kept) in text for kept in kept_by_turns)
    return has_no_new_text and has_all_text and indentation(now) == indentation(earlier)


def _owned_by(line: Line, turns: Writers) -> Line:
    return Line(line.text, line.added_by and turns, line.removed_by and turns)


def _with_blank_lines(block: Sequence[Line], turns: Writers) -> list[Line]:
    """Attribute to the turns the blank lines that others have added next to the turns' lines.

    Blank lines that are also next to another writer's new text keep their owner.

    >>> from synapse_git.history.lines.writers import PERSON, Writer
    >>> turn = frozenset({Writer(("turn 1",))})
    >>> block = [Line(b"import os", turn), Line(b"", frozenset({PERSON}))]
    >>> _with_blank_lines(block, turn)[1].added_by == turn
    True
    """
    earlier_texts = {unwrapped(line.text) for line in block if not line.added_by}
    if any(not line.added_by and not line.text.strip() and line.removed_by - turns for line in block):
        # Somebody else has removed an older blank line here. The new blank lines may be the older ones, with other line
        # endings or without trailing spaces.
        return list(block)
    present = [index for index, line in enumerate(block) if not line.removed_by]

    def is_others_blank(position: int) -> bool:
        line = block[present[position]]
        return not line.text.strip() and not line.added_by <= turns

    result = list(block)
    for is_blank, group in groupby(range(len(present)), is_others_blank):
        run = list(group)
        neighbours = [block[present[near]] for near in (run[0] - 1, run[-1] + 1) if 0 <= near < len(present)]
        others_neighbours = [line for line in neighbours if not line.added_by <= turns]
        is_beside_new_text = any(unwrapped(line.text) not in earlier_texts for line in others_neighbours)
        if is_blank and others_neighbours != neighbours and not is_beside_new_text:
            for index in present[run[0] : run[-1] + 1]:
                result[index] = _owned_by(block[index], turns)
    return result
