"""Divide the undo of one text file into hunks, and work out the file with only some of them undone.

A file is a list of `Line`s, which includes removed lines. Each has "owners": the writers (agents or the user) who added
or removed it. The function ``strip`` takes the writers being undone out of a set of owners, and `remainder` returns the
file without their changes.

Say Ana has added two functions, and the user wants to undo only the second. `only_at` gives the first function to a
made-up writer, "spared Ana", whom ``strip`` leaves alone. The undo then runs as usual, and `without` restores her name.

A "row" is a line's position in the current file, counted from 0. A `Place` is a hunk of the undo: (2, 5, 1) replaces
the rows 2, 3 and 4 with one line. This module does no I/O.
"""

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from synapse_git.changes.separability.cuts import Cut, Paths
from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.changes.undo.model import added_layout
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writer, Writers
from synapse_git.history.storage.records import Place

# A prefix for the writer's name on the changes that stay. They then count as another writer's, so the undo checks
# whether they depend on the undone changes.
_SPARED = "\0spared "


def by_diff(old: bytes, new: bytes, writers: Writers) -> list[Line]:
    """Return the lines with their owners, as if ``writers`` had changed ``old`` into ``new``."""
    texts = line_matching.split(old)
    lines: list[Line] = []
    done = 0
    for hunk in line_matching.hunks(texts, line_matching.split(new)):
        lines += map(Line, texts[done : hunk.start])
        lines += [Line(text, NOBODY, writers) for text in texts[hunk.start : hunk.end]]
        lines += [Line(text, writers) for text in hunk.new]
        done = hunk.end
    return [*lines, *map(Line, texts[done:])]


def remainder(lines: Sequence[Line], strip: OwnerFilter) -> separation.Remainder:
    """Return the file without the changes that ``strip`` removes, even if other changes depend on them.

    If somebody has reindented the file since, the lines that come back get the new indentation.
    """
    return separation.without(added_layout.with_new_indentation(lines, strip), strip)


def without(paths: Paths, lines: Sequence[Line], strip: OwnerFilter) -> tuple[Cut, list[Line]]:
    """Return the file without the changes that ``strip`` removes, in two forms.

    The `Cut` is the input of the check for dependencies. The lines have their real owners, none of them "spared".
    """
    rest = remainder(lines, strip)
    cut = Cut(paths, rest.selection, rest.content, lambda owners: bool(strip(owners)))
    return cut, [_relabelled(line, real_writer) for line in rest.lines]


def only_at(
    places: Sequence[Place], lines: Sequence[Line], strip: OwnerFilter, added: Sequence[int] = ()
) -> list[Line]:
    """Return ``lines``, relabelled so that ``strip`` removes only the changes at ``places`` and in the ``added`` rows.

    Here Ana has added two lines, and only the second is chosen:

    >>> ana = frozenset({Writer(("ana",))})
    >>> lines = only_at([(1, 2, 0)], [Line(b"one", ana), Line(b"two", ana)], lambda owners: owners - ana)
    >>> [line.added_by == ana for line in lines]
    [False, True]
    """

    def spare(writer: Writer) -> Writer:
        if strip(frozenset({writer})) == {writer}:
            return writer
        # The user has no agent name, and so gets the bare prefix.
        agents = tuple(_SPARED + agent for agent in writer.agents or ("",))
        return replace(writer, agents=agents)

    hunk_rows = {*range(start, end) for start, end, _ in places}
    rows = hunk_rows.union(added)
    # A removed line has no row, and counts as being at the row below it. So the row after a hunk is included too.
    gaps = hunk_rows.union(end for _, end, _ in places)
    result = []
    row = 0
    for line in lines:
        is_chosen = row in (gaps if line.removed_by else rows)
        result.append(line if is_chosen else _relabelled(line, spare))
        if not line.removed_by:
            row += 1
    return result


def only_differing(texts: Sequence[bytes], lines: Sequence[Line], strip: OwnerFilter) -> list[Line]:
    """Like `only_at`, for the places where the current file differs from ``texts``."""
    differences = line_matching.hunks(line_owners.current(lines), texts)
    return only_at([(hunk.start, hunk.end, len(hunk.new)) for hunk in differences], lines, strip)


def is_spared(writer: Writer) -> bool:
    """Return true if `only_at` has relabelled ``writer`` to keep its change."""
    return any(agent.startswith(_SPARED) for agent in writer.agents)


def real_writer(writer: Writer) -> Writer:
    """Reverse the relabelling of `only_at`."""
    names = (agent.removeprefix(_SPARED) for agent in writer.agents)
    return replace(writer, agents=tuple(filter(None, names)))


def touched_lines(place: Place, line_count: int) -> tuple[int, int]:
    """Return the first and last line number of a hunk. For a deletion, return those of the lines around it.

    >>> touched_lines((2, 5, 1), line_count=10)
    (3, 5)
    >>> touched_lines((2, 2, 1), line_count=10)
    (2, 3)
    """
    start, end, _ = place
    if start < end:
        return start + 1, end
    return max(start, 1), min(start + 1, max(line_count, 1))


def _relabelled(line: Line, relabel: Callable[[Writer], Writer]) -> Line:
    """Apply ``relabel`` to the line's owners, and to whoever has reformatted it or renamed a name in it (touch-ups)."""

    added_by = frozenset(map(relabel, line.added_by))
    removed_by = frozenset(map(relabel, line.removed_by))
    return Line(line.text, added_by, removed_by, line.touch_up and line.touch_up.relabelled(relabel))
