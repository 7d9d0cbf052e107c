"""Parse lengths of time as people type them."""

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
# A number and an optional unit, such as `1.5 days`. The patterns are not compiled here, because every command imports
# this module, and few parse a duration.
_PART = r"([0-9]+(?:\.[0-9]*)?|\.[0-9]+)\s*([a-z]*)"
# What separates two parts, as in `1h30m`, `1h, 30m` or `1h and 30m`. A comma between digits is not a separator, because
# `1,5h` may mean one and a half hours.
_SEPARATOR = r"(?<=[a-z])\s*(?:,\s*)?(?:and\s+)?(?=[0-9.])"


def parse(text: str, *, may_be_zero: bool = False) -> float:
    """Return the seconds in a text such as ``30``, ``10min``, ``10 min``, ``1H``, ``1h 30m``, ``1.5 days`` or ``1w``.

    A number without a unit means seconds, also at the end, as in ``1m30``.

    Raises:
        ValueError: with a message for the user, if the text is invalid, or is zero without ``may_be_zero``.
    """
    invalid = ValueError(f"{text!r} is not a valid duration. Use seconds, or 90m, 2h, 1h 30m, 1d, 1w")
    seconds = 0.0
    for part in re.split(_SEPARATOR, text.strip().lower()):
        match = re.fullmatch(_PART, part)
        if not match or (unit := match[2] or "s") not in _UNITS:
            raise invalid
        seconds += float(match[1]) * _UNITS[unit]
    if not seconds and not may_be_zero:
        raise invalid
    return min(seconds, _MAX_SECONDS)
