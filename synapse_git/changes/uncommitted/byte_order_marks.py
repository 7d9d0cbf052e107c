"""Let a file's changes be separated by writer as if the file had no byte order mark (BOM).

The BOM is part of the first line. Whoever adds a line at the top therefore also seems to change the old first line,
which loses the BOM. To avoid that, call `removed` before separating the changes, and `restored` afterwards.

``lines`` always includes the removed lines, and says who added and who removed each line. This module does no I/O.
"""

from codecs import BOM_UTF8
from collections.abc import Iterator, Sequence

from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_owners import Line


def has_moved(lines: Sequence[Line]) -> bool:
    """Return true if both HEAD's version and the present file begin with a BOM, but their first lines differ."""
    in_head = next((line.text for line in lines if not line.added_by), b"")
    in_file = next((line.text for line in lines if not line.removed_by), b"")
    return in_head != in_file and in_head.startswith(BOM_UTF8) and in_file.startswith(BOM_UTF8)


def removed(lines: Sequence[Line]) -> list[Line]:
    """Return the lines without BOMs. If HEAD's first line has only lost its BOM, it becomes an unchanged line."""
    plain = [line._replace(text=line.text.removeprefix(BOM_UTF8)) for line in lines]
    first_in_head = next(index for index, line in enumerate(plain) if not line.added_by)
    for index, line in enumerate(plain[first_in_head + 1 :], first_in_head + 1):
        if not line.added_by:
            break
        if line.text == plain[first_in_head].text and not line.removed_by:
            plain[index] = Line(line.text)
            del plain[first_in_head]
            break
    return plain


def restored(lines: Sequence[Line], staying: OwnerFilter) -> list[Line]:
    """Return the lines with a BOM at the start of each of the three versions that they describe.

    The versions are HEAD's, the present file, and the "result", which has only the changes that ``staying`` selects.
    """
    unplaced_marks = dict.fromkeys(("head", "result", "file"), BOM_UTF8)
    marked = []
    for index, line in enumerate(lines):
        texts = {version: unplaced_marks.pop(version, b"") + line.text for version in _versions_with(line, staying)}
        marked.append(line._replace(text=next(iter(texts.values()), line.text)))
        for version, text in texts.items():
            # The line comes first in one version but not in another, because of a change above it. Record the move of
            # the BOM as a replacement of this line by the writers of that change.
            if text != marked[-1].text:
                writers_above = line_owners.owners(lines[:index])
                movers = staying(writers_above) if version == "result" else writers_above - staying(writers_above)
                marked[-1] = marked[-1]._replace(removed_by=movers or writers_above)
                marked.append(Line(text, movers or writers_above, line.removed_by))
    return marked


def _versions_with(line: Line, staying: OwnerFilter) -> Iterator[str]:
    if not line.added_by:
        yield "head"
    if (not line.added_by or staying(line.added_by)) and not staying(line.removed_by):
        yield "result"
    if not line.removed_by:
        yield "file"
