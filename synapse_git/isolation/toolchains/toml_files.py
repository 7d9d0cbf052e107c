"""Read the TOML settings of other tools."""

from contextlib import suppress
from typing import Any
lazy import tomllib

from synapse_git.base import nested_values
from synapse_git.isolation.files import mirror


def read(path: str) -> dict[str, Any]:
    """Parse a TOML file. Return an empty table if it is missing or invalid: the tool itself reports an invalid file."""
    with suppress(OSError, ValueError):
        text = mirror.read(path).decode("utf-8-sig")
        return tomllib.loads(text)
    return {}


def value(table: Any, *keys: str) -> str:
    """Return the string or boolean under these nested keys as text, or '' if there is none."""
    found = nested_values.get(table, *keys)
    return str(found) if isinstance(found, str | bool) else ""
