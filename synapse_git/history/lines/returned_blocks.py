"""Tell equal lines apart when an earlier change comes back into a file.

Say a stash pop brings back Ana's block together with another block, and both have the line ``return None``. The text
does not say which copy is Ana's, but its neighbours do. An "anchor" is a new line that occurs only once, such as the
`def save():` above her copy.

Ana's earlier change is an `Undone`, with her as its ``owners`` and her lines in ``added``. Lines are compared by their
"fingerprints", which are their texts without layout. This module does no I/O.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.marked_lines import FRESH, Line, Undone

_DOWNWARDS, _UPWARDS = 1, -1


class _LineMatch(NamedTuple):
    """One line, by its index among the lines of the earlier change and its index among the file's new lines."""

    in_change: int
    in_new: int


def place_repeated_lines(lines: Sequence[Line], returned: Sequence[Undone]) -> tuple[Sequence[Line], Sequence[Undone]]:
    """Give a repeated new line its former owners, if an anchor shows that it belongs to a change in ``returned``.

    Return the file's lines, and the changes in ``returned`` without the lines that have got their owners back.

    The new lines have the placeholder `FRESH` as their owner. Here they are two functions, of which `save` was Ana's:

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
    file_indexes = [index for index, line in enumerate(lines) if _is_new(line)]
    new_texts = [fingerprint(lines[index].text) for index in file_indexes]
    occurrences = Counter(new_texts)
    anchors = {}
    for in_new, text in enumerate(new_texts):
        if occurrences[text] == 1 and is_significant(text):
            anchors[text] = in_new

    result = list(lines)
    remaining_changes = []
    for change in returned:
        placed: set[int] = set()
        for in_change, in_new in _matches_beside_anchors(change.added, new_texts, anchors):
            text, index = new_texts[in_new], file_indexes[in_new]
            is_repeated = occurrences[text] > 1
            # An earlier match may have used this line of the change, or this line of the file.
            is_unused = in_change not in placed and _is_new(result[index])
            if is_repeated and is_unused:
                result[index] = _with_former_owners(result[index], text, change)
                placed.add(in_change)
        unplaced = tuple(text for in_change, text in enumerate(change.added) if in_change not in placed)
        remaining_changes.append(replace(change, added=unplaced))
    return result, remaining_changes


def _is_new(line: Line) -> bool:
    return FRESH.issubset(line.added_by)


def _with_former_owners(line: Line, text: bytes, change: Undone) -> Line:
    """Return ``line``, whose fingerprint is ``text``, with the owners of ``change`` in place of `FRESH`."""
    owners = (line.added_by - FRESH) | change.owners
    # If the line was the user's correction of an agent's work, `corrects` names that agent again.
    corrected_agents = dict(change.corrections).get(text, line.corrects)
    return line._replace(added_by=owners, corrects=corrected_agents)


def _matches_beside_anchors(
    change_texts: Sequence[bytes], new_texts: Sequence[bytes], anchors: Mapping[bytes, int]
) -> Iterator[_LineMatch]:
    """Walk down and then up from each anchor, and yield the lines for as long as both lists have the same text.

    ``anchors`` has each anchor's index in ``new_texts``. Here the change has the second `end`:

    >>> new_texts = [b"load()", b"end", b"save()", b"end"]
    >>> list(_matches_beside_anchors([b"save()", b"end"], new_texts, anchors={b"load()": 0, b"save()": 2}))
    [_LineMatch(in_change=1, in_new=3)]
    """
    for direction in (_DOWNWARDS, _UPWARDS):
        # The index in `new_texts` of the line that the walk has just passed, or None if it has lost track.
        previous = None
        for in_change in range(len(change_texts))[::direction]:
            text = change_texts[in_change]
            if previous is not None and _has_text_at(new_texts, previous + direction, text):
                previous += direction
                yield _LineMatch(in_change, in_new=previous)
            else:
                previous = anchors.get(text)


def _has_text_at(texts: Sequence[bytes], index: int, text: bytes) -> bool:
    return 0 <= index < len(texts) and texts[index] == text
