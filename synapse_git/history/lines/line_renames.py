"""Turn an agent's rename or reformatting of another writer's uncommitted lines into a change of its own.

Say Ana adds a line, and Ben renames a variable in it. The line stays Ana's, and Ben's change is only noted on it as a
`TouchUp`. To commit Ana's work without Ben's rename, the two changes must be told apart. `separated` rewrites the
file's list of `Line` as if Ben had removed Ana's line and added his own.

That list includes removed lines, and each line has the writers that it was ``added_by`` and ``removed_by``. A `TouchUp`
says that the writers ``by`` have turned the texts ``before`` into ``after``. Both are tuples, since reformatting may
wrap or join lines. A "group" is the lines that one touch-up has produced. This module does no I/O.
"""

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.line_touch_ups import TouchUp
from synapse_git.history.lines.writers import NOBODY, Writers

IsSeparate = Callable[[Line, TouchUp], bool]
"""Returns true if this touch-up of this line is to become a separate change."""


def separated(lines: Sequence[Line], is_separate: IsSeparate) -> list[Line]:
    """Return ``lines`` with each touch-up that ``is_separate`` selects recorded as an ordinary replacement.

    The file's text stays the same. Here Ben has renamed ``a`` to ``b`` in Ana's line:

    >>> from synapse_git.history.lines.writers import Writer, names
    >>> ana, ben = frozenset({Writer(("ana",))}), frozenset({Writer(("ben",))})
    >>> rename = TouchUp(ben, before=(b"f(a)",), after=(b"f(b)",), earlier=(None,))
    >>> for line in separated([Line(b"f(b)", ana, touch_up=rename)], lambda line, touch_up: True):
    ...     print(line.text, "added by", names(line.added_by), "removed by", names(line.removed_by))
    b'f(a)' added by ['ana'] removed by ['ben']
    b'f(b)' added by ['ben'] removed by []
    """
    result: list[Line] = []
    next_index = 0
    for index, line in enumerate(lines):
        # Skip a line that an earlier group has covered, has no touch-up, or is no longer in the file.
        if index < next_index or line.touch_up is None or line.removed_by:
            continue
        # A touch-up is stored with the first of its resulting lines, and ``after`` has the texts of all of them.
        group = lines[index : index + len(line.touch_up.after)]
        if reads_as(group, line.touch_up.after):
            result += [*lines[next_index:index], *_separated_group(group, line.touch_up, is_separate)]
            next_index = index + len(group)
    # In the example, `f(a)` is a newly made line that Ben, the renamer, has removed, and that Ana, its author, added.
    newly_made = set(result).difference(lines)
    renamers_and_authors = {(line.removed_by, line.added_by) for line in newly_made if line.removed_by}
    return _without_crossings([*result, *lines[next_index:]], renamers_and_authors)


def reads_as(group: Sequence[Line], texts: Sequence[bytes]) -> bool:
    """Return true if the lines of ``group`` are in the file, have the same adders, and have these ``texts``.

    Trailing commas and line endings are ignored, since a line may gain them when another line is added below it.
    """
    is_whole = all(line.added_by == group[0].added_by and not line.removed_by for line in group)
    return is_whole and [line.text.rstrip(b",\r\n") for line in group] == [text.rstrip(b",\r\n") for text in texts]


def _separated_group(group: Sequence[Line], touch_up: TouchUp, is_separate: IsSeparate) -> Sequence[Line]:
    """Return the lines that replace ``group``, which is the result of ``touch_up``.

    Earlier touch-ups are separated too. Say Ana adds `f(a)`, Ben renames `a` to `b`, and Cy indents the line. The line
    has only Cy's touch-up. Its ``earlier`` has an item for each line of its ``before``: the touch-up that this line
    already had, or None. So Ben's touch-up is nested in Cy's. Here only the rename is separated:

    >>> from synapse_git.history.lines.writers import Writer, names
    >>> ana, ben, cy = (frozenset({Writer((name,))}) for name in ("ana", "ben", "cy"))
    >>> rename = TouchUp(ben, before=(b"f(a)",), after=(b"f(b)",), earlier=(None,))
    >>> indent = TouchUp(cy, before=(b"f(b)",), after=(b"  f(b)",), earlier=(rename,))
    >>> group = [Line(b"  f(b)", ana, touch_up=indent)]
    >>> lines = _separated_group(group, indent, lambda line, touch_up: touch_up == rename)
    >>> [(line.text, names(line.added_by), names(line.removed_by)) for line in lines]
    [(b'f(a)', ['ana'], ['ben']), (b'  f(b)', ['ben'], [])]
    >>> names(lines[1].touch_up.by), lines[1].touch_up.earlier
    (['cy'], (None,))
    """
    if touch_up.renames() and not is_separate(group[0], touch_up):
        # Take the opposite order: Ana's `f(a)` was indented first, and then `a` was renamed to `b`. If the rename stays
        # part of the line, the indentation cannot be separated either, because the text before it has the old name.
        return group
    texts = _with_ending_of(group[-1].text, touch_up)
    # Rebuild the lines as they were before this touch-up, each with the touch-up that it had then. In the example, that
    # is Ana's `f(b)` with Ben's rename. Separating it gives `f(a)`, removed by Ben, and `f(b)`, added by Ben.
    earlier = [group[0]._replace(text=text, touch_up=old) for text, old in zip(texts, touch_up.earlier, strict=True)]
    earlier = separated(earlier, is_separate)
    # No rebuilt line was marked as removed. So a removed line shows that an earlier touch-up has just been separated,
    # and its remover is who made that touch-up: Ben. If there is no such line, only `touch_up` is left to separate.
    renamers = next((line.removed_by for line in earlier if line.removed_by), None)
    if renamers is None and not is_separate(group[0], touch_up):
        return group
    renamers = renamers or touch_up.by
    # Keep Ana's `f(a)`, and drop Ben's `f(b)`. The text that the file has now takes its place as Ben's line.
    original_lines = [line._replace(removed_by=renamers) for line in earlier if line.added_by == group[0].added_by]
    renamed_lines = [Line(line.text, renamers) for line in group]
    if not overlap(touch_up.by, renamers):
        # Cy is not the renamer. The line is now Ben's, and keeps Cy's touch-up. Ben's rename has become a replacement,
        # so clear it from `earlier`. Otherwise it would be on record twice.
        renamed_lines[0] = renamed_lines[0]._replace(touch_up=replace(touch_up, earlier=(None,) * len(touch_up.before)))
    return [*original_lines, *renamed_lines]


def _without_crossings(lines: Sequence[Line], renamers_and_authors: set[tuple[Writers, Writers]]) -> list[Line]:
    """Drop the crossings of the renames that were just separated.

    Say Ana changes HEAD's ``f(a)`` to ``f(a, 1)``, and Ben renames ``a`` to ``b``. The list then also has a "crossing",
    ``f(b)``: HEAD's line with only Ben's rename. Once the rename is recorded as a replacement of Ana's line, it no
    longer changes HEAD's line. So the crossing goes, and HEAD's line counts as removed by Ana.

    ``renamers_and_authors`` has a pair for each separated line: who changed it (Ben), and who had added it (Ana).

    These are the lines of the example, when the rename has been separated::

        f(a)      of HEAD        removed by Ben    becomes: removed by Ana
        f(b)      added by Ben   removed by Ana    the crossing, which is dropped
        f(a, 1)   added by Ana   removed by Ben
        f(b, 1)   added by Ben
    """
    result: list[Line] = []
    for line in lines:
        # The line is a crossing, and the line above it is HEAD's, since nobody has added that.
        repeats_head = line.is_crossing and bool(result) and not result[-1].added_by
        # The crossing's adder is the renamer, Ben. Find whose lines his rename was separated from: Ana's. The crossing
        # goes only if one of those writers is its remover. `overlap` is true if two sets may have a writer in common.
        authors = (author for renamer, author in renamers_and_authors if overlap(line.added_by, renamer))
        if repeats_head and overlap(line.removed_by, NOBODY.union(*authors)):
            result[-1] = result[-1]._replace(removed_by=line.removed_by)
        else:
            result.append(line)
    return result


def _with_ending_of(last: bytes, touch_up: TouchUp) -> Sequence[bytes]:
    """Return ``touch_up.before``, with any comma or line ending that the last line (now ``last``) has gained.

    >>> _with_ending_of(b"f(b),", TouchUp(NOBODY, before=(b"f(a)",), after=(b"f(b)",), earlier=(None,)))
    [b'f(a),']
    """
    if last == touch_up.after[-1]:
        return touch_up.before
    ending = last[len(last.rstrip(b",\r\n")) :]
    return [*touch_up.before[:-1], touch_up.before[-1].rstrip(b",\r\n") + ending]
