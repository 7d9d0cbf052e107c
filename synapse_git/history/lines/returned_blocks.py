"""Tell equal lines apart when an earlier change comes back into a file.

Say a stash pop brings back Ana's block together with another block, and both have the line ``return None``. The text
does not say which copy is Ana's, but its neighbours do. An "anchor" is a new line that occurs only once, such as the
`def save():` above her copy.

Ana's earlier change is an `Undone`. It has her as its ``owners``, and in ``added`` the "fingerprints" of her lines:
their texts without layout. This module does no I/O.
"""

from collections import Counter
from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.marked_lines import FRESH, Line, Undone


def place_repeated_lines(lines: Sequence[Line], returned: Sequence[Undone]) -> tuple[Sequence[Line], Sequence[Undone]]:
    """Give a repeated `FRESH` line its former owners, if it continues a unique line of a change in ``returned``.

    Return the lines, and ``returned`` without the lines that were placed.

    `FRESH` marks the lines that the current write has added. Here they are two functions, of which `save` was Ana's:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana = frozenset({Writer(("Ana",))})
    >>> lines = [Line(text, FRESH) for text in (b"def load():", b"  return None", b"def save():", b"  return None")]
    >>> anas_change = Undone(ana, added=(fingerprint(b"def save():"), fingerprint(b"  return None")))
    >>> placed, _ = place_repeated_lines(lines, [anas_change])
    >>> placed[1].added_by == FRESH, placed[3].added_by == ana
    (True, True)
    """
    if not returned:
        return lines, returned
    # A "position" counts only the new lines. `FRESH` is a set, so `>=` asks whether it is among a line's adders.
    index_at = [index for index, line in enumerate(lines) if line.added_by >= FRESH]
    texts = [fingerprint(lines[index].text) for index in index_at]
    counts = Counter(texts)
    anchors = {text: position for position, text in enumerate(texts) if counts[text] == 1 and is_significant(text)}
    result, unplaced = list(lines), []
    for change in returned:
        placed = set()
        for row, position in _from_anchors(change.added, texts, anchors):
            index, text = index_at[position], texts[position]
            line = result[index]
            if row not in placed and counts[text] > 1 and line.added_by >= FRESH:
                # If the line was the user's correction of an agent's work, `corrects` names that agent again.
                corrects = dict(change.corrections).get(text, line.corrects)
                result[index] = line._replace(added_by=(line.added_by - FRESH) | change.owners, corrects=corrects)
                placed.add(row)
        rest = tuple(text for row, text in enumerate(change.added) if row not in placed)
        unplaced.append(replace(change, added=rest))
    return result, unplaced


def _from_anchors(block: Sequence[bytes], texts: list[bytes], anchors: dict[bytes, int]) -> Iterator[tuple[int, int]]:
    """Walk down and then up from each anchor, for as long as ``block`` and ``texts`` have the same lines.

    Yield the row in ``block`` and the position in ``texts`` of each such line. Here the block has the second `end`:

    >>> texts = [b"load()", b"end", b"save()", b"end"]
    >>> list(_from_anchors([b"save()", b"end"], texts, anchors={b"load()": 0, b"save()": 2}))
    [(1, 3)]
    """
    for step in (1, -1):
        position = None  # where `texts` has the previous line of the walk, if that is known
        for row in range(len(block))[::step]:
            if position is not None and 0 <= position + step < len(texts) and texts[position + step] == block[row]:
                position += step
                yield row, position
            else:
                position = anchors.get(block[row])
