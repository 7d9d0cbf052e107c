"""Lay out Markdown for a terminal, and page it if it is long. Importing this loads rich."""

from __future__ import annotations

import shutil
from typing import ClassVar

import click
from rich.console import Console, ConsoleOptions, RenderResult
from rich.markdown import Markdown, MarkdownElement, TableElement
from rich.table import Table

_MAX_WIDTH = 120


class _FoldingTable(TableElement):
    """rich would cut off a word that is wider than its column, such as the name of a setting."""

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        for part in super().__rich_console__(console, options):
            if isinstance(part, Table):
                for column in part.columns:
                    column.overflow = "fold"
            yield part


class _Page(Markdown):
    elements: ClassVar[dict[str, type[MarkdownElement]]] = {**Markdown.elements, "table_open": _FoldingTable}


def show(markdown: str) -> None:
    """Print ``markdown`` on the terminal that is standard output."""
    size = shutil.get_terminal_size()
    console = Console(width=min(size.columns, _MAX_WIDTH))
    with console.capture() as capture:
        console.print(_Page(markdown, code_theme="ansi_dark"))
    text = capture.get().rstrip("\n")
    if text.count("\n") + 1 < size.lines:
        click.echo(text)
    else:
        click.echo_via_pager(text)
