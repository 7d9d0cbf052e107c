"""A patch in the live view: its files, and its lines with their numbers."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from rich.cells import chop_cells
from rich.text import Text

from synapse_git.base import repo_paths
from synapse_git.cli.live import widgets
from synapse_git.views.changed_words import Ranges
from synapse_git.views.patch_paths import unquoted

_HEADER = "diff --git "
_HUNK = re.compile(r"@@ -\S+ \+(\d+)\S* @@ ?(.*)")
_NOTES = {"new file": "new", "deleted": "deleted", "Binary": "binary", "new mode": "mode changed"}
_STYLES = {"+": "green", "-": "red", " ": "", "@": "dim cyan"}
_CHANGED_WORD = "bold underline"
_NUMBER_WIDTH = 4
_NEIGHBOURS = 5


class Line(NamedTuple):
    """``sign``: as in the patch, ``@`` between two hunks. ``number``: in the new file, 0 for none."""

    sign: str
    number: int
    text: str


@dataclass
class File:
    """``old_path``: '' unless it was renamed. ``words``: the changed ones, by the index of their line."""

    path: str
    old_path: str = ""
    notes: list[str] = field(default_factory=list)
    lines: list[Line] = field(default_factory=list)
    words: dict[int, Ranges] = field(default_factory=dict)
    added: int = 0
    removed: int = 0


class Spot(NamedTuple):
    """A line of a file's patch, by its index."""

    file: File
    at: int

    @property
    def line(self) -> Line:
        return self.file.lines[self.at]


class Drawn(NamedTuple):
    """A row on the screen. ``spot``: None for a heading or a gap."""

    text: Text
    spot: Spot | None = None


Remarks = Mapping[tuple[str, Line], str]
"""The person's unsent comments, by path and line."""


def parse(patch: str, words: Mapping[int, Ranges] | None = None) -> list[File]:
    """Split a patch into its files. ``words``: as `changed_words.find` gives them."""
    files: list[File] = []
    number = None
    for at, line in enumerate(patch.split("\n")):
        if line.startswith(_HEADER):
            names = line.removeprefix(_HEADER)  # without a rename, both halves are the same name
            files.append(File(unquoted(names[(len(names) + 1) // 2 :])[2:]))
            number = None
        elif files and (hunk := _HUNK.match(line)):
            files[-1].lines += [Line("@", 0, hunk[2])] if number is not None else []
            number = int(hunk[1])
        elif files and number is None:
            _read_header(files[-1], line)
        elif number is not None and line[:1] in ("+", "-", " "):
            file, sign = files[-1], line[0]
            if words and at in words:
                file.words[len(file.lines)] = words[at]
            file.lines.append(Line(sign, 0 if sign == "-" else number, line[1:]))
            file.added += sign == "+"
            file.removed += sign == "-"
            number += sign != "-"
    return _each_once(files)


def _each_once(files: Sequence[File]) -> list[File]:
    """The patches of several turns follow each other, and may change the same file."""
    by_path: dict[str, File] = {}
    for file in files:
        first = by_path.setdefault(file.path, file)
        if first is not file:
            first.lines.append(Line("@", 0, "and then"))
            for at, ranges in file.words.items():
                first.words[len(first.lines) + at] = ranges
            first.lines += file.lines
            first.added += file.added
            first.removed += file.removed
    return [*by_path.values()]


def _read_header(file: File, line: str) -> None:
    if line.startswith("rename from "):
        file.old_path = unquoted(line.removeprefix("rename from "))
        file.notes.append(f"was {repo_paths.show(file.old_path)}")
    elif line.startswith("rename to "):
        file.path = unquoted(line.removeprefix("rename to "))
    else:
        file.notes += [note for start, note in _NOTES.items() if line.startswith(start)]


def counts(added: int, removed: int) -> Text:
    return Text.assemble((f"+{added}", "green"), " ", (f"-{removed}", "red")) if added or removed else Text()


def draw(files: Sequence[File], width: int, remarks: Remarks) -> list[Drawn]:
    """Long lines are wrapped, since a review must not miss their ends."""
    drawn: list[Drawn] = []
    room = max(width - _NUMBER_WIDTH - 2, 8)
    for file in files:
        drawn += [Drawn(Text())] if drawn else []
        notes = f"  {', '.join(file.notes)}" if file.notes else ""
        name = repo_paths.show(file.path)
        drawn.append(Drawn(Text.assemble((name, "bold"), (notes, "dim"), "  ", counts(file.added, file.removed))))
        for at, line in enumerate(file.lines):
            spot = None if line.sign == "@" else Spot(file, at)
            drawn += [Drawn(text, spot) for text in _wrapped(line, file.words.get(at, ()), room)]
            for piece in chop_cells(remarks.get((file.path, line), ""), room):
                drawn.append(Drawn(Text(f"{'':>{_NUMBER_WIDTH}} ┃{piece}", "yellow"), spot))
    return drawn


def number_in(lines: Sequence[str], spot: Spot) -> int:
    """The number that the line has among the ``lines`` of its file now, 0 if it is not there.

    A patch leaves out other writers' lines and later turns, so its own numbers may differ. Of equal lines, this takes
    the one with the most neighbours in common, and then the nearest.
    """
    if spot.line.sign == "-":
        return 0
    near = spot.file.lines[max(spot.at - _NEIGHBOURS, 0) : spot.at + _NEIGHBOURS + 1]
    expected = {line.number - spot.line.number: _plain(line) for line in near if line.number}

    def likeness(at: int) -> tuple[int, int]:
        same = sum(0 <= at + step < len(lines) and lines[at + step] == text for step, text in expected.items())
        return same, -abs(at + 1 - spot.line.number)

    candidates = [at for at, text in enumerate(lines) if text == expected[0]]
    return max(candidates, key=likeness, default=-1) + 1


def change_in(lines: Sequence[str], spot: Spot) -> int:
    """The number of one of the file's present ``lines`` that the change at ``spot`` touches; 0 if it is gone."""
    patch = spot.file.lines
    before = after = spot.at
    while _sign(patch, before) == "-":
        before -= 1
    while _sign(patch, after) == "-":
        after += 1
    if _sign(patch, after) == "+":
        return number_in(lines, Spot(spot.file, after))
    # A deletion is named by a neighbour, if possible one that touches no other deletion.
    neighbours = (before, after) if _sign(patch, after + 1) == "-" else (after, before)
    for at in neighbours:
        if _sign(patch, at) == " " and (number := number_in(lines, Spot(spot.file, at))):
            return number
    return 0


def _sign(patch: Sequence[Line], at: int) -> str:
    return patch[at].sign if 0 <= at < len(patch) else ""


def _plain(line: Line) -> str:
    return line.text.rstrip("\r").removeprefix("\ufeff")


def visible(line: str) -> str:
    """A terminal would obey control characters, and changes of writing direction hide what a line really says."""
    text = line.removesuffix("\r").expandtabs(4)
    if text.isprintable():
        return text
    return "".join(letter if letter.isprintable() else f"<U+{ord(letter):04X}>" for letter in text)


def _wrapped(line: Line, words: Ranges, width: int) -> Iterator[Text]:
    text = Text(visible(line.text))
    for start, end in words:  # tabs and escapes make the text longer
        text.stylize(_CHANGED_WORD, len(visible(line.text[:start])), len(visible(line.text[:end])))
    number, sign = str(line.number or ""), "⋯" if line.sign == "@" else line.sign
    for piece in widgets.chopped(text, width):
        signed = Text.assemble(sign, piece, style=_STYLES[line.sign])
        yield Text.assemble((f"{number:>{_NUMBER_WIDTH}} ", "dim"), signed)
        number, sign = "", " "
