"""Diff two versions of a file, and use the lines' owners to place a hunk that fits at several positions.

Among repeated lines, an insertion or deletion can slide up or down and still give the same text. But its position
decides whose lines it affects. If Ana and Ben have each added a line `retry()`, and Ben deletes one, a plain diff may
say that he deleted hers.

Both public functions give each position a cost, and `_at_cheapest_places` picks the lowest. ``live`` is the lines that
are in the file now, each with who added it. A `Hunk` replaces the lines ``start:end`` by ``new``.
This module does no I/O.
"""

from collections.abc import Callable, Sequence

from synapse_git.history.lines import definition_diff, line_matching
from synapse_git.history.lines.line_matching import Hunk
from synapse_git.history.lines.marked_lines import Line
from synapse_git.history.lines.writers import NOBODY, Writer


def placed_hunks(live: Sequence[Line], texts: Sequence[bytes], writer: Writer) -> list[Hunk]:
    r"""Return the hunks that turn the file into ``texts``, placed to disturb the fewest writers besides ``writer``.

    Ben deletes one of two equal lines. Whichever comes first, it is his own line that goes:

    >>> ana, ben = Writer(("Ana",)), Writer(("Ben",))
    >>> anas, bens = Line(b"retry()\n", frozenset({ana})), Line(b"retry()\n", frozenset({ben}))
    >>> [hunk.start for live in ([anas, bens], [bens, anas]) for hunk in placed_hunks(live, [b"retry()\n"], ben)]
    [1, 0]
    """

    def count_disturbed_writers(hunk: Hunk) -> int:
        # Each ``added_by`` is a set of writers. It is `NOBODY`, the empty set, for a line of HEAD.
        adders = {line.added_by for line in live[hunk.start : hunk.end]}
        # An insertion disturbs a writer if it goes between two of that writer's lines.
        if 0 < hunk.start == hunk.end < len(live) and live[hunk.start - 1].added_by == live[hunk.start].added_by:
            adders.add(live[hunk.start].added_by)
        return sum(not adder.overlaps(writer) for adder in NOBODY.union(*adders))

    old = [line.text for line in live]
    return _at_cheapest_places(definition_diff.hunks(old, texts), old, count_disturbed_writers)


def hunks_against(head: Sequence[bytes], live: Sequence[Line]) -> list[Hunk]:
    r"""Return the hunks from ``head`` to the present file, each placed to cover one writer's lines if possible.

    Ana has added her `retry()` above HEAD's, so the hunk inserts at row 0:

    >>> ana = frozenset({Writer(("Ana",))})
    >>> [hunk.start for hunk in hunks_against([b"retry()\n"], [Line(b"retry()\n", ana), Line(b"retry()\n")])]
    [0]
    """

    def cost(hunk: Hunk) -> int:
        adders = [line.added_by for line in live[hunk.start : hunk.end]]
        # Covering a line that nobody has added is worse than covering the lines of several writers.
        return 2 * adders.count(NOBODY) + (len({*adders}) > 1)

    texts = [line.text for line in live]
    result, shift = [], 0
    # Diff from the file to HEAD, so that the hunks refer to lines with owners. Then reverse each hunk. `shift` is what
    # to add to an index in the file to get the index in HEAD.
    for start, end, removed in _at_cheapest_places(definition_diff.hunks(texts, head), texts, cost):
        result.append(Hunk(start + shift, start + shift + len(removed), texts[start:end]))
        shift += len(removed) - (end - start)
    return result


def _at_cheapest_places(hunks: list[Hunk], old: Sequence[bytes], cost: Callable[[Hunk], int]) -> list[Hunk]:
    """Slide each hunk to the position with the lowest cost. At least one unchanged line stays between two hunks."""
    for index, hunk in enumerate(hunks):
        if cost(hunk):
            low = hunks[index - 1].end + 1 if index else 0
            high = hunks[index + 1].start - 1 if index + 1 < len(hunks) else len(old)
            places = list(line_matching.equivalent_hunks(hunk, old, low, high))
            # Cost alone could pick a hunk that has the end of one function and the start of the next.
            whole_blocks = [place for place in places if not _starts_inside_a_block(place, old)]
            hunks[index] = min(whole_blocks or places, key=cost)
    return hunks


def _starts_inside_a_block(hunk: Hunk, old: Sequence[bytes]) -> bool:
    """Return true if the hunk's first line is indented more than one of its later lines.

    Here a new function ends like the function above it, and the hunk has slid up by one line:

    >>> _starts_inside_a_block(Hunk(1, 1, [b"  return None", b"def save():"]), [b"def load():", b"  return None"])
    True
    """
    texts = [text for text in hunk.new or old[hunk.start : hunk.end] if text.strip()]
    depths = [len(line_matching.indentation(text)) for text in texts]
    return bool(depths) and depths[0] > min(depths)
