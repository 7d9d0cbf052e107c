"""Tell equal lines apart when an earlier change comes back into a file.

Say a stash pop brings back Ana's block together with another block, and both have the line ``return None``. The text
does not say which copy is Ana's, but its neighbours do. This module does no I/O.
"""

from __future__ import annotations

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
    fresh = [index for index, line in enumerate(lines) if line.added_by >= FRESH]
    texts = [fingerprint(lines[index].text) for index in fresh]
    counts = Counter(texts)
    anchors = {text: at for at, text in enumerate(texts) if counts[text] == 1 and is_significant(text)}
    result, rest = list(lines), []
    for hunk in returned:
        placed = set()
        for row, at in _continuing(hunk.added, texts, anchors):
            line = result[fresh[at]]
            if row not in placed and counts[texts[at]] > 1 and line.added_by >= FRESH:
                corrects = dict(hunk.corrections).get(texts[at], line.corrects)
                result[fresh[at]] = line._replace(added_by=line.added_by - FRESH | hunk.owners, corrects=corrects)
                placed.add(row)
        rest.append(replace(hunk, added=tuple(text for row, text in enumerate(hunk.added) if row not in placed)))
    return result, rest


def _continuing(block: Sequence[bytes], texts: list[bytes], anchors: dict[bytes, int]) -> Iterator[tuple[int, int]]:
    """Yield the indexes in ``block`` and in ``texts`` of the lines that follow an anchor in both, or precede it.

    ``anchors`` has the index of each line that occurs only once in ``texts``.

    >>> list(_continuing([b"save()", b"end"], [b"load()", b"end", b"save()", b"end"], {b"load()": 0, b"save()": 2}))
    [(1, 3)]
    """
    for step in (1, -1):
        at = None
        for row in range(len(block))[::step]:
            if at is not None and 0 <= at + step < len(texts) and texts[at + step] == block[row]:
                at += step
                yield row, at
            else:
                at = anchors.get(block[row])
