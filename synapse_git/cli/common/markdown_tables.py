"""Read the tables of a Markdown text, and write their rows as lists.

This module does no I/O.
"""

import re

TABLE = re.compile(r"^\|.*\n\|---.*(?:\n\|.*)*", re.MULTILINE)
_CELL_BORDER = re.compile(r"(?<!\\)\|")


def rows(table: str) -> list[list[str]]:
    """Split a match of `TABLE` into the cells of each row. The first row has the names of the columns."""
    header, _, *body = table.splitlines()
    return [_cells(line) for line in (header, *body)]


def details(header: list[str], row: list[str]) -> list[str]:
    """Write each cell but the first as a list item, with the name of its column."""
    return [f"- {column}: {cell}" for column, cell in zip(header[1:], row[1:], strict=False) if cell]


def _cells(line: str) -> list[str]:
    return [cell.strip().replace("\\|", "|") for cell in _CELL_BORDER.split(line)[1:-1]]
