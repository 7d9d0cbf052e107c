"""Divide the undo of one text file into hunks, and work out the file with only some of them undone. Pure."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from synapse_git.changes.separability.cuts import Cut, Paths
from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.changes.undo.model import added_layout
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.line_touch_ups import TouchUp
from synapse_git.history.lines.writers import NOBODY, Writer, Writers
from synapse_git.history.storage.records import Place

# The changes that stay count as another writer's, so that `divide` checks them like anybody's.
_SPARED = "\0spared "


def by_diff(old: bytes, new: bytes, writers: Writers) -> list[Line]:
    """The line owners of ``new``, if ``writers`` have made it out of ``old``."""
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
    """The file without the stripped changes, whatever was built on them. Returning lines follow a new indentation."""
    return separation.without(added_layout.with_new_indentation(lines, strip), strip)


def without(paths: Paths, lines: Sequence[Line], strip: OwnerFilter) -> tuple[Cut, list[Line]]:
    """The file without the stripped changes, as `divide` takes it, and its line owners."""
    rest = remainder(lines, strip)
    cut = Cut(paths, rest.selection, rest.content, lambda owners: bool(strip(owners)))
    return cut, [_relabelled(line, real_writer) for line in rest.lines]


def only_at(
    places: Sequence[Place], lines: Sequence[Line], strip: OwnerFilter, added: Sequence[int] = ()
) -> list[Line]:
    """``lines``, relabelled so that ``strip`` takes only the changes at ``places``, and the ``added`` rows."""

    def spare(writer: Writer) -> Writer:
        if strip(frozenset({writer})) == {writer}:
            return writer
        agents = tuple(_SPARED + agent for agent in writer.agents or ("",))
        return replace(writer, agents=agents)

    rows: set[int] = set()
    for start, end, _ in places:
        rows.update(range(start, end))
    # A removed line counts at the row below it.
    gaps = rows.union(end for _, end, _ in places)
    rows.update(added)
    result = []
    row = 0
    for line in lines:
        is_chosen = row in (gaps if line.removed_by else rows)
        result.append(line if is_chosen else _relabelled(line, spare))
        if not line.removed_by:
            row += 1
    return result


def only_differing(texts: Sequence[bytes], lines: Sequence[Line], strip: OwnerFilter) -> list[Line]:
    """`only_at` the places where the file differs from ``texts``."""
    differences = line_matching.hunks(line_owners.current(lines), texts)
    return only_at([(hunk.start, hunk.end, len(hunk.new)) for hunk in differences], lines, strip)


def is_spared(writer: Writer) -> bool:
    return any(agent.startswith(_SPARED) for agent in writer.agents)


def real_writer(writer: Writer) -> Writer:
    """Reverse the relabelling of `only_at`."""
    names = (agent.removeprefix(_SPARED) for agent in writer.agents)
    return replace(writer, agents=tuple(filter(None, names)))


def touched_lines(place: Place, line_count: int) -> tuple[int, int]:
    """The first and last line number of a hunk. A deletion has those of its neighbours."""
    start, end, _ = place
    if start < end:
        return start + 1, end
    return max(start, 1), min(start + 1, max(line_count, 1))


def _relabelled(line: Line, relabel: Callable[[Writer], Writer]) -> Line:
    def of_touch_up(touch_up: TouchUp | None) -> TouchUp | None:
        if touch_up is None:
            return None
        earlier = tuple(map(of_touch_up, touch_up.earlier))
        return replace(touch_up, by=frozenset(map(relabel, touch_up.by)), earlier=earlier)

    added_by = frozenset(map(relabel, line.added_by))
    removed_by = frozenset(map(relabel, line.removed_by))
    return Line(line.text, added_by, removed_by, of_touch_up(line.touch_up))
