"""Undo a formatter's layout changes together with the lines that they were applied to.

Say an agent adds a function, and a formatter puts blank lines around it. Undoing the agent's turn (its work on one
prompt) should remove the blank lines too, so `given_to_turns` attributes them to that turn. A line that was only
indented or wrapped is already attributed to the turn before this module sees it.

A file is a list of `Line`s, which includes removed lines. A line's "owners" are its ``added_by`` and ``removed_by``. A
line without ``added_by`` is from before the changes, as from HEAD. The function ``strip`` takes the turns being undone
out of a set of owners, and leaves the others. A "block" is a run of consecutive changed lines. This module does no I/O.
"""

from collections.abc import Sequence
from itertools import groupby

from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_matching import equal_pairs, indentation, strings, unwrapped
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writers


def given_to_turns(lines: Sequence[Line], strip: OwnerFilter, written: bytes) -> list[Line]:
    r"""Return ``lines``, with the layout that a formatter added to the turns' lines attributed to the turns.

    Only owners change. ``written`` is the file as the turns left it, before anybody else wrote to it. Here a turn has
    added `main`, and a formatter has put a blank line above it:

    >>> from synapse_git.history.lines.writers import Writer
    >>> turn, formatter = frozenset({Writer(("turn 1",))}), frozenset({Writer(("formatter",))})
    >>> lines = [Line(b"import os\n"), Line(b"\n", added_by=formatter), Line(b"def main(): ...\n", added_by=turn)]
    >>> _, blank, _ = given_to_turns(lines, lambda owners: owners - turn, written=b"import os\ndef main(): ...\n")
    >>> blank.added_by == turn
    True
    """
    result = list(lines)
    if not strip(line_owners.owners(lines)):
        # Nobody else has changes in the file.
        return result
    for indexes in separation.blocks(lines):
        block = lines[indexes.start : indexes.stop]
        owners = line_owners.owners(block)
        turns = owners - strip(owners)
        # HEAD has `total(a,` and `c)`. The turn put the line `b,` between them, and a formatter joined all three into
        # `total(a, b, c)`. That line has two owners, and could not be undone. So give the whole block to the turn.
        if sharers(block, strip) and _is_only_rewrapped(block, written):
            block = [_owned_by(line, turns) for line in block]
        elif turns:
            block = _with_blank_lines(block, turns)
        result[indexes.start : indexes.stop] = block
    return result


def with_new_indentation(lines: Sequence[Line], strip: OwnerFilter) -> list[Line]:
    r"""If somebody has reindented the whole file, reindent the lines that the undo brings back in the same way.

    Here the turn has deleted `log()`, and Ben has then replaced tabs with spaces:

    >>> from synapse_git.history.lines.writers import Writer
    >>> turn, ben = frozenset({Writer(("turn 1",))}), frozenset({Writer(("Ben",))})
    >>> lines = [Line(b"\tlog()", removed_by=turn), Line(b"\trun()", removed_by=ben), Line(b"  run()", added_by=ben)]
    >>> [line.text for line in with_new_indentation(lines, lambda owners: owners - turn) if line.removed_by == turn]
    [b'  log()']
    """
    if not strip(line_owners.owners(lines)):
        return list(lines)
    example_lines = _new_indentations(lines, strip)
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


def _new_indentations(lines: Sequence[Line], strip: OwnerFilter) -> dict[bytes, Line]:
    """Map each indentation that others have replaced to a line that has the new indentation.

    If `<tab>run()` became `<2 spaces>run()`, the tab maps to that new line. The tab is left out if another line still
    has it, or got four spaces instead: the file then has no single new style.
    """
    old = [line for line in lines if not line.added_by and strip(line.removed_by)]
    new = [line for line in lines if strip(line.added_by) and not line.removed_by]
    # Pair each line with what it has become: an unchanged line with itself, a reindented line with its new form.
    pairs = [(line, line) for line in lines if not line_owners.is_changed(line)]
    for at_old, at_new in equal_pairs([line.text.lstrip() for line in old], [line.text.lstrip() for line in new]):
        pairs.append((old[at_old], new[at_new]))
    # For each old indentation, the indentations that its lines have now, each with one such line.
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
    """Return the others who own a line together with the turns.

    A line gets two owners if a formatter joins the turn's `b,` with HEAD's `total(a,` and `c)`.
    """
    co_owners = NOBODY
    for line in lines:
        others = strip(line.added_by)
        if others != line.added_by and not line.removed_by:
            co_owners |= others
    return co_owners


def _is_only_rewrapped(block: Sequence[Line], written: bytes) -> bool:
    r"""Return true if the block has the text that the turns wrote, apart from how its lines are wrapped.

    The turn added the line `b,` to a call. The call was then joined into one line, the second time with a new argument:

    >>> from synapse_git.history.lines.writers import Writer
    >>> others = frozenset({Writer(("Ben",))})
    >>> in_head = [Line(b"total(a,\n", removed_by=others), Line(b"  c)\n", removed_by=others)]
    >>> written = b"total(a,\n  b,\n  c)\n"
    >>> _is_only_rewrapped([*in_head, Line(b"total(a, b, c)\n", added_by=others)], written)
    True
    >>> _is_only_rewrapped([*in_head, Line(b"total(a, b, c, d)\n", added_by=others)], written)
    False

    If the call was also indented, the undo would bring HEAD's lines back at the wrong depth:

    >>> _is_only_rewrapped([*in_head, Line(b"    total(a, b, c)\n", added_by=others)], written)
    False
    """
    now = b"".join(line_owners.current(block))
    unwrapped_now = unwrapped(now)
    before_turns = b"".join(line.text for line in block if not line.added_by)
    # `unwrapped` drops whitespace, commas and parentheses, also within string literals. So compare those separately.
    has_no_new_text = unwrapped_now in unwrapped(written) and set(strings(now)) <= set(strings(written))
    # The formatter has replaced `total(a,` and `c)`. Their text must still be there, or else somebody has deleted code.
    replaced = [line.text for line in block if line.removed_by and line.text in written]
    has_all_text = all(unwrapped(text) in unwrapped_now for text in replaced)
    return has_no_new_text and has_all_text and indentation(now) == indentation(before_turns)


def _owned_by(line: Line, turns: Writers) -> Line:
    """Return ``line`` with the turns in place of whoever added or removed it."""
    return Line(line.text, line.added_by and turns, line.removed_by and turns)


def _with_blank_lines(block: Sequence[Line], turns: Writers) -> list[Line]:
    """Attribute to the turns the blank lines that others have added next to the turns' lines.

    >>> from synapse_git.history.lines.writers import Writer
    >>> turn, ben = frozenset({Writer(("turn 1",))}), frozenset({Writer(("Ben",))})
    >>> block = [Line(b"import os", added_by=turn), Line(b"", added_by=ben)]
    >>> _with_blank_lines(block, turn)[1].added_by == turn
    True

    If Ben has also added code below the blank line, the blank line stays his:

    >>> _with_blank_lines([*block, Line(b"LIMIT = 3", added_by=ben)], turn)[1].added_by == ben
    True
    """
    earlier_texts = {unwrapped(line.text) for line in block if not line.added_by}
    if any(not line.added_by and not line.text.strip() and line.removed_by - turns for line in block):
        # HEAD has a blank line with trailing spaces, and a formatter has replaced it with an empty line. If that line
        # went with the turn, the undo would leave no blank line here at all.
        return list(block)
    # The rows are the lines that the file has now. `indexes` has the place of each in the block.
    indexes = [index for index, line in enumerate(block) if not line.removed_by]
    rows = [block[index] for index in indexes]

    def is_others_blank(row: int) -> bool:
        return not rows[row].text.strip() and not rows[row].added_by <= turns

    result = list(block)
    for is_blank, group in groupby(range(len(rows)), is_others_blank):
        run = list(group)
        # Look at the lines above and below a run of blank lines. One must be the turns'. The other may be somebody
        # else's only if it is an older line in a new layout, such as `x = 1` for `x=1`.
        neighbours = [rows[row] for row in (run[0] - 1, run[-1] + 1) if 0 <= row < len(rows)]
        others_neighbours = [line for line in neighbours if not line.added_by <= turns]
        is_beside_new_text = any(unwrapped(line.text) not in earlier_texts for line in others_neighbours)
        if is_blank and len(others_neighbours) < len(neighbours) and not is_beside_new_text:
            for row in run:
                result[indexes[row]] = _owned_by(rows[row], turns)
    return result
