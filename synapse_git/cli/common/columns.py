"""Fit a table into a width, counted in a terminal's cells."""

import os
import sys
from collections.abc import Mapping, Sequence

lazy from rich.cells import cell_len, split_graphemes

GAP = "  "
_WIDTH_OF_A_PIPE = 100


def output_width() -> int:
    """Return the width of standard output. ``COLUMNS`` overrides the terminal's size, as in other programs."""
    if (chosen := os.environ.get("COLUMNS", "")).isascii() and chosen.isdigit() and int(chosen):
        return int(chosen)
    try:
        return os.get_terminal_size(sys.stdout.fileno()).columns or _WIDTH_OF_A_PIPE
    except OSError, ValueError:
        return _WIDTH_OF_A_PIPE


def width_of(text: str) -> int:
    if text.isascii():
        return len(text)
    return cell_len(text)


def cut(text: str, width: int, *, keep_end: bool = False) -> str:
    """Shorten ``text`` to ``width`` cells, with an ellipsis in place of what does not fit.

    ``keep_end`` cuts off the start instead. That suits names, which often differ only at the end.
    """
    if width_of(text) <= width:
        return text
    # Cut only between graphemes, so that an accent stays on its letter and a joined emoji stays whole.
    graphemes, _ = split_graphemes(text)
    kept, room = "", width - 1
    for start, end, cells in reversed(graphemes) if keep_end else graphemes:
        room -= cells
        if room < 0:
            break
        kept = text[start:] if keep_end else text[:end]
    return f"…{kept}" if keep_end else f"{kept.rstrip()}…"


def fit(
    rows: Sequence[Mapping[str, str]], headings: Sequence[str], minimums: Mapping[str, int], width: int
) -> dict[str, int]:
    """Return the width of each column, by heading. A column without any text is left out.

    If the table is wider than ``width``, only the columns in ``minimums`` shrink. The column that is furthest above its
    minimum shrinks first.
    """
    longest = {heading: max((width_of(row.get(heading, "")) for row in rows), default=0) for heading in headings}
    widths = {heading: max(length, len(heading)) for heading, length in longest.items() if length}
    for _ in range(sum(widths.values()) + len(GAP) * (len(widths) - 1) - width):
        spare = {heading: widths[heading] - least for heading, least in minimums.items() if heading in widths}
        widest = max(spare, key=spare.__getitem__, default="")
        if not widest or spare[widest] <= 0:
            break
        widths[widest] -= 1
    return widths


def in_two_lines(text: str, width: int) -> str:
    """If ``text`` is too long, start a second line at the sentence that contains a command. The command stays whole."""
    before, command, rest = text.partition("synapse-git ")
    first, stop, last = before.rpartition(". ")
    return f"{first}.\n  {last}{command}{rest}" if command and stop and width_of(text) > width else text


def padded(text: str, width: int, *, keep_end: bool = False) -> str:
    shown = cut(text, width, keep_end=keep_end)
    return shown + " " * (width - width_of(shown))
