"""Read the settings of other tools."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from synapse_git.isolation.files import mirror


def read(path: str) -> dict[str, Any]:
    """Empty if it is missing or invalid. The tool itself reports the latter."""
    with suppress(OSError, ValueError):
        text = mirror.read(path).decode("utf-8-sig")
        import tomllib  # slow to load, and most have no such file

        return tomllib.loads(text)
    return {}


def value(table: Any, *keys: str) -> str:
    """The string or boolean under these nested keys as text, '' if there is none."""
    for key in keys:
        table = table.get(key) if isinstance(table, dict) else None
    return str(table) if isinstance(table, str | bool) else ""
