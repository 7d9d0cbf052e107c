"""Shorten a list of rows for display."""

from collections.abc import Sequence


def capped(rows: Sequence[str], most: int, rest: str) -> list[str]:
    """Return the first ``most`` rows. If there are more, add the row ``rest``, with their number in place of ``{}``.

    >>> capped(["a", "b", "c"], 1, "and {} more")
    ['a', 'and 2 more']
    >>> capped(["a"], 1, "and {} more")
    ['a']
    """
    if len(rows) <= most:
        return list(rows)
    return [*rows[:most], rest.format(len(rows) - most)]
