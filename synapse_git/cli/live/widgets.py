"""The pieces that the live view is drawn from: list items, scrolling lists, and horizontal rules."""

from collections.abc import Sequence
from itertools import accumulate

from rich.cells import chop_cells
from rich.console import Console
from rich.text import Text

from synapse_git.cli.common import columns


def item(text: Text, width: int, *, is_selected: bool, has_focus: bool) -> Text:
    """Format one list item, padded or cut to ``width``, with a mark in front if it is selected.

    The mark has another shape when the list has the focus, so that the focus is visible without colours too.
    """
    mark = ("▶ " if has_focus else "▌ ", "blue" if has_focus else "dim") if is_selected else "  "
    line = Text.assemble(mark, text, style="bold" if is_selected else "")
    line.rstrip()
    line.truncate(width, overflow="ellipsis", pad=True)
    return line


def window(lines: list[Text], at: int, most: int, width: int) -> list[Text]:
    """Return at most ``most`` lines, scrolled so that the line with the index ``at`` is visible.

    If lines are hidden and ``most`` is more than 2, the last line says how many, as in "↑ 3 more  ↓ 5 more".
    """
    if len(lines) <= most:
        return lines
    visible = most - 1 if most > 2 else most
    first = max(0, min(at - visible // 2, len(lines) - visible))
    hidden = {"↑": first, "↓": len(lines) - first - visible}
    hint = "  ".join(f"{arrow} {number} more" for arrow, number in hidden.items() if number)
    return [*lines[first : first + visible], Text(columns.padded(f"  {hint}", width), "dim")][:most]


def rule(heading: str, width: int, *, has_focus: bool) -> Text:
    label = f" {columns.cut(heading, max(width - 4, 1))} "
    rest = "─" * (width - 1 - columns.width_of(label))
    return Text.assemble(("─", "dim"), (label, "bold blue" if has_focus else "bold"), (rest, "dim"))


def hard_wrap(text: Text, width: int) -> list[Text]:
    """Break a line into rows of at most ``width`` terminal cells, keeping its styles and all its spaces."""
    if text.cell_len <= width:
        return [text]
    pieces = chop_cells(text.plain, width)
    return list(text.divide(accumulate(map(len, pieces[:-1]))))


def wrapped(lines: Sequence[Text], width: int) -> list[Text]:
    """Break lines between their words."""
    console, rows = Console(), list[Text]()
    for line in lines:
        rows += line.wrap(console, width, overflow="fold", no_wrap=False) if line.cell_len > width else [line]
    return rows
