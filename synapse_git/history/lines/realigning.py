"""Diff a file against HEAD again, and keep the owners of the lines that still differ.

Line owners are normally updated from the diff of each write against the previous version. `diffed_against` computes
them from one direct diff against HEAD. `realigned` uses that to repair a list in which a line of HEAD seems to have
moved.

A "live" line is in the file now. A "dead" line is only on record as removed. `FRESH` marks a change that has no writer
yet. This module does no I/O.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence

from synapse_git.history.lines import (
    definition_diff,
    line_matching,
    line_order,
)
from synapse_git.history.lines.hunk_places import hunks_against
from synapse_git.history.lines.line_matching import is_significant, without_end
from synapse_git.history.lines.marked_lines import (
    FRESH,
    Line,
    Undone,
    Written,
    current,
    from_head,
    live_bounds,
    owners,
    undone_by_owners,
)
from synapse_git.history.lines.writers import NOBODY, Writers


def diffed_against(lines: Sequence[Line], head: Sequence[bytes]) -> list[Line]:
    r"""Return the same file as a list of changes to ``head``. Lines that still differ keep their owners and order.

    Here Ana has added two lines, and the first is in HEAD by now:

    >>> from synapse_git.history.lines.writers import Writer, names
    >>> ana = frozenset({Writer(("ana",))})
    >>> lines = diffed_against([Line(b"a\n", ana), Line(b"b\n", ana)], head=[b"a\n"])
    >>> [(line.text, names(line.added_by)) for line in lines]
    [(b'a\n', []), (b'b\n', ['ana'])]
    """
    live = [line for line in lines if not line.removed_by]
    removers = {line.text: line.removed_by for line in lines if line.removed_by}
    # ``bounds[n + 1]`` is the index in ``lines`` of live line ``n``. The slice below also takes the dead lines on both
    # sides of a hunk.
    bounds = live_bounds(lines)
    result: list[Line] = []
    at_head = at_live = 0
    for start, end, new in hunks_against(head, live):
        result += from_head(head[at_head:start])
        at_live += start - at_head
        result += _rebased(lines[bounds[at_live] + 1 : bounds[at_live + len(new) + 1]], head[start:end], removers)
        at_live += len(new)
        at_head = end
    return result + from_head(head[at_head:])


def _rebased(old: Sequence[Line], gone: Sequence[bytes], removers: Mapping[bytes, Writers]) -> list[Line]:
    """Return the lines of one hunk of `diffed_against`.

    Args:
        old: the recorded lines of the hunk, dead ones included. The live ones replace ``gone``.
        gone: the lines that HEAD has in this place.
        removers: who has removed each text, anywhere in the file.
    """
    dead = [index for index, line in enumerate(old) if line.removed_by]
    pairs = line_matching.equal_pairs([without_end(old[index].text) for index in dead], [*map(without_end, gone)])
    recorded_removals = [(dead[at_dead], at_gone) for at_dead, at_gone in pairs]
    # A line of HEAD may have no recorded remover, as in a file that was renamed. Its remover is then taken to be the
    # writer who first wrote a replacement, if there is exactly one such writer.
    matched = {index for index, _ in recorded_removals}
    first_adders = {old[index].added_by for index in dead if index not in matched and old[index].added_by}
    adders = {line.added_by for line in old if not line.removed_by}
    replacers = first_adders or adders
    replacer = (replacers.pop() if len(replacers) == 1 else NOBODY) or FRESH
    result: list[Line] = []
    at_old = at_gone = 0
    for old_end, gone_end in (*recorded_removals, (len(old), len(gone))):
        unrecorded_removals = [Line(text, NOBODY, removers.get(text, replacer)) for text in gone[at_gone:gone_end]]
        added = _still_uncommitted(old[at_old:old_end])
        result += _with_originals(added, unrecorded_removals) if len(adders) > 1 else [*unrecorded_removals, *added]
        if old_end < len(old):
            result.append(Line(gone[gone_end], NOBODY, old[old_end].removed_by, corrects=old[old_end].corrects))
        at_old, at_gone = old_end + 1, gone_end + 1
    return result


def _still_uncommitted(lines: Sequence[Line]) -> list[Line]:
    """Select the live ``lines``, and the dead ones that a selected line's writer has replaced.

    None of ``lines`` is in HEAD. Ana's first line stays on record here, because Ben's line is built on it:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("Ana",))}), frozenset({Writer(("Ben",))})
    >>> lines = [Line(b"f(a)", ana, removed_by=ben), Line(b"f(a, b)", ben), Line(b"g()", ana, removed_by=ben)]
    >>> [line.text for line in _still_uncommitted(lines)]
    [b'f(a)', b'f(a, b)']
    """
    kept, adders = [], NOBODY
    for line in reversed(lines):
        if not line.removed_by or (line.added_by and line_order.overlap(line.removed_by, adders)):
            kept.append(line._replace(added_by=line.added_by or FRESH))
            adders |= line.added_by
    return kept[::-1]


def _with_originals(added: Sequence[Line], originals: Sequence[Line]) -> list[Line]:
    """Merge several writers' ``added`` lines with HEAD's ``originals``, so that each edit follows its original line.

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("Ana",))}), frozenset({Writer(("Ben",))})
    >>> added = [Line(b"limit = 25", ana), Line(b"print(total, sep)", ben)]
    >>> [line.text for line in _with_originals(added, [Line(b"limit = 30"), Line(b"print(total, end)")])]
    [b'limit = 30', b'limit = 25', b'print(total, end)', b'print(total, sep)']
    """
    result: list[Line] = []
    at_original = at_added = 0
    for original, edit in line_matching.edited_pairs([line.text for line in originals], [line.text for line in added]):
        text, edited = originals[original].text, added[edit]
        if edit + 1 < len(added) and text.rstrip(b",\r\n") == edited.text.rstrip(b",\r\n"):
            # `"a": 1` became `"a": 1,` only because Ben added an item below it. Give that change to Ben.
            edited = edited._replace(added_by=added[edit + 1].added_by)
        result += [*originals[at_original:original], *added[at_added:edit], Line(text, NOBODY, edited.added_by), edited]
        at_original, at_added = original + 1, edit + 1
    return [*result, *originals[at_original:], *added[at_added:]]


def realigned(lines: list[Line]) -> Written:
    r"""Diff the file against HEAD again, if the last write seems to have moved a line of HEAD.

    The diffs of successive writes can record a line of HEAD as removed in one place and added in another. Here Ana has
    replaced `save()`, and the last write has put it back below her line. It is HEAD's line again:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana = frozenset({Writer(("Ana",))})
    >>> lines = [Line(b"save()\n", removed_by=ana), Line(b"check()\n", ana), Line(b"save()\n", FRESH)]
    >>> realigned(lines).lines == [Line(b"check()\n", ana), Line(b"save()\n")]
    True
    """
    # Search for such lines first. That is cheap, and spares most writes a second diff.
    doubled = _doubled_texts(lines)
    fresh = {line.text for line in lines if FRESH in (line.added_by, line.removed_by)} if doubled else set()
    # A text is "significant" if it has a letter or digit, unlike a blank line or a lone bracket.
    if not any(map(is_significant, doubled & fresh)):
        return Written(lines, [])
    aligned = diffed_against(lines, [line.text for line in lines if not line.added_by])
    before, after = _changes(lines), _changes(aligned)
    is_shorter = after.total() < before.total()
    if not is_shorter or _misplaces_changes(lines, aligned, after - before):
        return Written(lines, [])
    cancelled = [line for line in (before - after).elements() if line.text in doubled]
    return Written(aligned, _undone_by_cancelling(cancelled))


def _doubled_texts(lines: Sequence[Line]) -> set[bytes]:
    """Find the texts that are on record both as removed from HEAD and as added."""
    removed = {line.text for line in lines if line.removed_by and not line.added_by}
    if not removed:
        return removed
    return removed.intersection(line.text for line in lines if line.added_by and not line.removed_by)


def _misplaces_changes(lines: Sequence[Line], aligned: Sequence[Line], gained: Collection[Line]) -> bool:
    """Return true if ``aligned`` puts a change where it was not made.

    ``gained`` has the changes that are in ``aligned`` but not in ``lines``.
    """
    # Among functions with equal lines, a shorter diff may give an earlier writer changes that it has never made.
    invented = [line for line in gained if not (line.added_by | line.removed_by) & FRESH]
    if any(is_significant(line.text) for line in invented):
        return True
    # If two functions have swapped places, a new diff may pick the other function as the one that moved. But other
    # writers' changes were made to the function that is on record as staying, so keep that record.
    moves_another = definition_diff.defined_names(line.text for line in gained) and owners(lines) - FRESH
    return bool(moves_another) or _count_strays(aligned) > _count_strays(lines)


def _undone_by_cancelling(cancelled: Sequence[Line]) -> list[Undone]:
    """Report the changes that the new diff has ``cancelled`` as undone, except those of the last write itself."""
    added = (line for line in cancelled if line.added_by and not line.added_by & FRESH)
    restored = ((line.removed_by, line.text) for line in cancelled if line.removed_by - FRESH)
    return undone_by_owners(added, restored)


def _count_strays(lines: Sequence[Line]) -> int:
    """Count the lines that are marked as unchanged, although HEAD has them in another function that still exists.

    Here `save` has been put between `load` and its body:

    >>> _count_strays([Line(b"def load():"), Line(b"def save():", FRESH), Line(b"  return None")])
    1
    """
    in_head = [index for index, line in enumerate(lines) if not line.added_by]
    in_file = [index for index, line in enumerate(lines) if not line.removed_by]
    old_names = definition_diff.enclosing_names(lines[index].text for index in in_head)
    new_names = dict(zip(in_file, definition_diff.enclosing_names(current(lines)), strict=True))
    existing = set(new_names.values())
    strays = 0
    for index, name in zip(in_head, old_names, strict=True):
        if name in existing and new_names.get(index, name) != name and lines[index].text.strip():
            strays += 1
    return strays


def _changes(lines: Iterable[Line]) -> Counter[Line]:
    """Count the lines in which the file differs from HEAD."""
    return Counter(line for line in lines if bool(line.added_by) != bool(line.removed_by))
