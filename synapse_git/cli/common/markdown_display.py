"""Lay out Markdown for a terminal, and page it if it is long. Importing this loads rich."""

import shutil
import sys
from collections.abc import Mapping

from rich.console import Console
from rich.markdown import Markdown

from synapse_git.cli.common import markdown_tables, output, pager

_MAX_WIDTH = 120
# How many characters rich may need for the padding and the border of a column.
_COLUMN_MARGIN = 4


def show(markdown: str, env: Mapping[str, str]) -> None:
    """Print ``markdown`` on the terminal that is standard output."""
    size = shutil.get_terminal_size()
    text = render(markdown, min(size.columns, _MAX_WIDTH))
    command = env.get("PAGER", "less").strip()
    fits_screen = text.count("\n") < size.lines
    if fits_screen or not pager.is_installed(command, env):
        output.result(text.rstrip("\n"))
    else:
        pager.run(command, text.encode(sys.stdout.encoding, "backslashreplace"), env)


def render(markdown: str, width: int) -> str:
    """Lay out ``markdown`` in lines of at most ``width`` characters."""
    fitted = markdown_tables.TABLE.sub(lambda table: _fit(table[0], width), markdown)
    console = Console(width=width)
    with console.capture() as capture:
        console.print(Markdown(fitted, code_theme="ansi_dark"))
    return capture.get()


def _fit(table: str, width: int) -> str:
    """Turn a table into a list if rich might cut off a word in it."""
    header, *body = markdown_tables.rows(table)
    # rich never makes a column narrower than an equal share of the width.
    share = width // len(header) - _COLUMN_MARGIN
    words = table.replace("`", "").replace("|", " ").split()
    if max(map(len, words)) <= share:
        return table
    lines = []
    for row in body:
        lines.append(f"- {row[0]}")
        lines += [f"  {item}" for item in markdown_tables.details(header, row)]
    return "\n".join(lines)
