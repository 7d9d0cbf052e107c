"""Parse lengths of time as people type them."""

from __future__ import annotations

import re

_MAX_SECONDS = 1e12
_UNITS = {
    name: seconds
    for names, seconds in (
        ("ms msec msecs millisecond milliseconds", 0.001),
        ("s sec secs second seconds", 1.0),
        ("m min mins minute minutes", 60.0),
        ("h hr hrs hour hours", 3600.0),
        ("d day days", 86_400.0),
        ("w wk wks week weeks", 604_800.0),
    )
    for name in names.split()
}
# Not compiled here: every command imports this module, and few parse a duration.
_PART = r"([0-9]+(?:\.[0-9]*)?|\.[0-9]+)\s*([a-z]*)"
# A comma between digits is no separator: 1,5h may mean one and a half hours.
_SEPARATOR = r"(?<=[a-z])\s*(?:,\s*)?(?:and\s+)?(?=[0-9.])"


def parse(text: str, *, may_be_zero: bool = False) -> float:
    """Seconds, from ``30``, ``10min``, ``10 min``, ``1H``, ``1h 30m``, ``1.5 days`` or ``1w``.

    A number without a unit is seconds, also at the end: ``1m30``.

    Raises: ValueError, with a message for the user, unless it is a positive length of time, or an allowed zero.
    """
    invalid = ValueError(f"{text!r} is not a valid duration. Use seconds, or 90m, 2h, 1h 30m, 1d, 1w")
    seconds = 0.0
    for part in re.split(_SEPARATOR, text.strip().lower()):
        found = re.fullmatch(_PART, part)
        if not found or (unit := found[2] or "s") not in _UNITS:
            raise invalid
        seconds += float(found[1]) * _UNITS[unit]
    if not seconds and not may_be_zero:
        raise invalid
    return min(seconds, _MAX_SECONDS)
