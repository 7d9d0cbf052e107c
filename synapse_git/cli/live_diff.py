"""A patch in the live view: its files, and its lines with their numbers."""

from __future__ import annotations

import codecs
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from rich.cells import chop_cells
from rich.text import Text

from synapse_git.base import repo_paths

_HEADER = "diff --git "
_HUNK = re.compile(r"@@ -\S+ \+(\d+)\S* @@ ?(.*)")
_NOTES = {"new file": "new", "deleted": "deleted", "Binary": "binary", "new mode": "mode changed"}
_STYLES = {"+": "green", "-": "red", " ": "", "@": "dim cyan"}
_NUMBER_WIDTH = 4


class Line(NamedTuple):
    """``sign``: as in the patch, ``@`` between two hunks. ``number``: in the new file, 0 for none."""

    sign: str
    number: int
    text: str


@dataclass
class File:
    """``old_path``: '' unless it was renamed."""

    path: str
    old_path: str = ""
    notes: list[str] = field(default_factory=list)
    lines: list[Line] = field(default_factory=list)
    added: int = 0
    removed: int = 0


def parse(patch: str) -> list[File]:
    files: list[File] = []
    number = None
    for line in patch.split("\n"):
        if line.startswith(_HEADER):
            names = line.removeprefix(_HEADER)  # without a rename, both halves are the same name
            files.append(File(_unquoted(names[(len(names) + 1) // 2 :])[2:]))
            number = None
        elif files and (hunk := _HUNK.match(line)):
            files[-1].lines += [Line("@", 0, hunk[2])] if number is not None else []
            number = int(hunk[1])
        elif files and number is None:
            _read_header(files[-1], line)
        elif number is not None and line[:1] in ("+", "-", " "):
            file, sign = files[-1], line[0]
            file.lines.append(Line(sign, 0 if sign == "-" else number, line[1:]))
            file.added += sign == "+"
            file.removed += sign == "-"
            number += sign != "-"
    return files


def _read_header(file: File, line: str) -> None:
    if line.startswith("rename from "):
        file.old_path = _unquoted(line.removeprefix("rename from "))
        file.notes.append(f"was {repo_paths.show(file.old_path)}")
    elif line.startswith("rename to "):
        file.path = _unquoted(line.removeprefix("rename to "))
    else:
        file.notes += [note for start, note in _NOTES.items() if line.startswith(start)]


def _unquoted(name: str) -> str:
    """Git quotes a name with unusual bytes as C does."""
    if len(name) < 2 or not name.startswith('"') or not name.endswith('"'):
        return name
    return repo_paths.from_bytes(codecs.decode(name[1:-1].encode(), "unicode_escape").encode("latin-1"))


def counts(added: int, removed: int) -> Text:
    return Text.assemble((f"+{added}", "green"), " ", (f"-{removed}", "red")) if added or removed else Text()


def draw(files: Sequence[File], width: int) -> list[Text]:
    """Long lines are wrapped, since a review must not miss their ends."""
    drawn: list[Text] = []
    for file in files:
        drawn += [Text()] if drawn else []
        notes = f"  {', '.join(file.notes)}" if file.notes else ""
        drawn.append(
            Text.assemble((repo_paths.show(file.path), "bold"), (notes, "dim"), "  ", counts(file.added, file.removed))
        )
        for line in file.lines:
            drawn += _wrapped(line, max(width - _NUMBER_WIDTH - 2, 8))
    return drawn


def _visible(text: str) -> str:
    """A terminal would obey control characters, and changes of writing direction hide what a line really says."""
    if text.isprintable():
        return text
    return "".join(letter if letter.isprintable() else f"<U+{ord(letter):04X}>" for letter in text)


def _wrapped(line: Line, width: int) -> Iterator[Text]:
    text = _visible(line.text.removesuffix("\r").expandtabs(4))
    number, sign = str(line.number or ""), "⋯" if line.sign == "@" else line.sign
    for piece in chop_cells(text, width) or [""]:
        yield Text.assemble((f"{number:>{_NUMBER_WIDTH}} ", "dim"), (sign + piece, _STYLES[line.sign]))
        number, sign = "", " "
