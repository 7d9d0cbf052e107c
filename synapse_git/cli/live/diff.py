"""Draw a patch in the live view, and find out where a line of the patch is in the file now."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from rich.cells import chop_cells
from rich.text import Text

from synapse_git.base import repo_paths
from synapse_git.cli.live import widgets
from synapse_git.views.changed_words import Ranges
from synapse_git.views.patch_files import PatchFile, PatchLine

_STYLES = {"+": "green", "-": "red", " ": "", "@": "dim cyan"}
_CHANGED_WORD = "bold underline"
_NUMBER_WIDTH = 4
_NEIGHBOURS = 5


class PatchPosition(NamedTuple):
    """A line in one file's patch. ``at`` is its index in ``file.lines``."""

    file: PatchFile
    at: int

    @property
    def line(self) -> PatchLine:
        return self.file.lines[self.at]


class ScreenRow(NamedTuple):
    """A row on the screen. ``spot`` is the patch line that it shows, or None for a heading or a gap."""

    text: Text
    spot: PatchPosition | None = None


Remarks = Mapping[tuple[str, PatchLine], str]
"""The user's unsent comments, by path and line."""


def counts(added: int, removed: int) -> Text:
    return Text.assemble((f"+{added}", "green"), " ", (f"-{removed}", "red")) if added or removed else Text()


def draw(files: Sequence[PatchFile], width: int, remarks: Remarks) -> list[ScreenRow]:
    """Return the screen rows for the patches of ``files``. Long lines wrap, so that a reviewer sees their ends."""
    drawn: list[ScreenRow] = []
    room = max(width - _NUMBER_WIDTH - 2, 8)
    for file in files:
        drawn += [ScreenRow(Text())] if drawn else []
        notes = f"  {', '.join(file.notes)}" if file.notes else ""
        name = repo_paths.show(file.path)
        drawn.append(ScreenRow(Text.assemble((name, "bold"), (notes, "dim"), "  ", counts(file.added, file.removed))))
        for at, line in enumerate(file.lines):
            # The sign "@" marks the separator between two hunks.
            spot = None if line.sign == "@" else PatchPosition(file, at)
            drawn += [ScreenRow(text, spot) for text in _wrapped(line, file.words.get(at, ()), room)]
            for piece in chop_cells(remarks.get((file.path, line), ""), room):
                drawn.append(ScreenRow(Text(f"{'':>{_NUMBER_WIDTH}} ┃{piece}", "yellow"), spot))
    return drawn


def number_in(lines: Sequence[str], spot: PatchPosition) -> int:
    """Return the number that the patch line at ``spot`` has in the file's current ``lines``, or 0 if it is gone.

    A patch leaves out other writers' lines and later changes, so its line numbers may differ from the file's. If
    several lines are equal, choose the one with the most neighbours in common with the patch, and then the nearest.
    """
    if spot.line.sign == "-":
        return 0
    near = spot.file.lines[max(spot.at - _NEIGHBOURS, 0) : spot.at + _NEIGHBOURS + 1]
    # The text of each nearby line of the new file, by its distance from the wanted line.
    expected = {line.number - spot.line.number: _plain(line) for line in near if line.number}

    def likeness(at: int) -> tuple[int, int]:
        same = sum(0 <= at + step < len(lines) and lines[at + step] == text for step, text in expected.items())
        return same, -abs(at + 1 - spot.line.number)

    candidates = [at for at, text in enumerate(lines) if text == expected[0]]
    return max(candidates, key=likeness, default=-1) + 1


def change_in(lines: Sequence[str], spot: PatchPosition) -> int:
    """Return the number of a line in the file's current ``lines`` that identifies the change at ``spot``.

    Return 0 if the change is gone.
    """
    patch = spot.file.lines
    before = after = spot.at
    while _sign(patch, before) == "-":
        before -= 1
    while _sign(patch, after) == "-":
        after += 1
    if _sign(patch, after) == "+":
        return number_in(lines, PatchPosition(spot.file, after))
    # A pure deletion has no line in the file, so use an adjacent line. Prefer one that is next to no other deletion.
    neighbours = (before, after) if _sign(patch, after + 1) == "-" else (after, before)
    for at in neighbours:
        if _sign(patch, at) == " " and (number := number_in(lines, PatchPosition(spot.file, at))):
            return number
    return 0


def _sign(patch: Sequence[PatchLine], at: int) -> str:
    return patch[at].sign if 0 <= at < len(patch) else ""


def _plain(line: PatchLine) -> str:
    return line.text.rstrip("\r").removeprefix("\ufeff")


def visible(line: str) -> str:
    """Return ``line`` with tabs expanded, and unprintable characters shown like ``<U+001B>``.

    A terminal would obey control characters, and changes of writing direction can hide what a line really says.
    """
    text = line.removesuffix("\r").expandtabs(4)
    if text.isprintable():
        return text
    return "".join(letter if letter.isprintable() else f"<U+{ord(letter):04X}>" for letter in text)


def _wrapped(line: PatchLine, words: Ranges, width: int) -> Iterator[Text]:
    text = Text(visible(line.text))
    # Expanded tabs and escaped characters make the text longer, so convert the offsets of the changed words.
    for start, end in words:
        text.stylize(_CHANGED_WORD, len(visible(line.text[:start])), len(visible(line.text[:end])))
    number, sign = str(line.number or ""), "⋯" if line.sign == "@" else line.sign
    for piece in widgets.hard_wrap(text, width):
        signed = Text.assemble(sign, piece, style=_STYLES[line.sign])
        yield Text.assemble((f"{number:>{_NUMBER_WIDTH}} ", "dim"), signed)
        number, sign = "", " "
