"""Divide a file as if it had no BOM. Pure.

The mark is part of the first line. So whoever adds a line at the top seems to change the one below it too.
"""

from __future__ import annotations

from codecs import BOM_UTF8
from collections.abc import Iterator, Sequence

from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_owners import Line


def has_moved(lines: Sequence[Line]) -> bool:
    """Do HEAD and the file both begin with a mark, but on different lines?"""
    in_head = next((line.text for line in lines if not line.added_by), b"")
    in_file = next((line.text for line in lines if not line.removed_by), b"")
    return in_head != in_file and in_head.startswith(BOM_UTF8) and in_file.startswith(BOM_UTF8)


def removed(lines: Sequence[Line]) -> list[Line]:
    """Take the marks out. A line of HEAD that has only lost its mark is unchanged then."""
    plain = [line._replace(text=line.text.removeprefix(BOM_UTF8)) for line in lines]
    first = next(index for index, line in enumerate(plain) if not line.added_by)
    for index, line in enumerate(plain[first + 1 :], first + 1):
        if not line.added_by:
            break
        if line.text == plain[first].text and not line.removed_by:
            plain[index] = Line(line.text)
            del plain[first]
            break
    return plain


def restored(lines: Sequence[Line], staying: OwnerFilter) -> list[Line]:
    """Put a mark at the start of HEAD's version, of the result with the ``staying`` changes, and of the file."""
    marks = dict.fromkeys(("head", "result", "file"), BOM_UTF8)
    marked = []
    for index, line in enumerate(lines):
        texts = {version: marks.pop(version, b"") + line.text for version in _versions_with(line, staying)}
        marked.append(line._replace(text=next(iter(texts.values()), line.text)))
        for version, text in texts.items():
            if text != marked[-1].text:  # a change above has moved the mark
                above = line_owners.owners(lines[:index])
                movers = staying(above) if version == "result" else above - staying(above)
                marked[-1] = marked[-1]._replace(removed_by=movers or above)
                marked.append(Line(text, movers or above, line.removed_by))
    return marked


def _versions_with(line: Line, staying: OwnerFilter) -> Iterator[str]:
    if not line.added_by:
        yield "head"
    if (not line.added_by or staying(line.added_by)) and not staying(line.removed_by):
        yield "result"
    if not line.removed_by:
        yield "file"
