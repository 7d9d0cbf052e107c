"""New files that take the same sequence number, such as two migrations. Git merges them without a conflict."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping

# 0003_users.sql, 12-title.md, 1.2.0.md, and Flyway's V1_2__users.sql.
_NUMBER = re.compile(r"V(\d+(?:[._]\d+)*)__|(\d+(?:\.\d+)*)(?=[-_. ])", re.ASCII)
_YEAR, _MONTH, _DAY = r"(?:19|20)\d\d", "(?:0[1-9]|1[0-2])", r"(?:0[1-9]|[12]\d|3[01])"
_DATE = re.compile(
    rf"V?(?:{_YEAR}[-_.]\d\d?[-_.]\d\d?"  # 2026-03-01, 2026-3-1
    rf"|{_YEAR}[-_.]?{_MONTH}(?:{_DAY}\d*)?"  # 2026-03, 20260301120000
    rf"|\d\d?[-_.]\d\d?[-_.]{_YEAR}"  # 01-03-2026
    rf"|[1-9]\d[-_.]?{_MONTH}[-_.]?{_DAY}"  # 260301
    r"|20[2-9]\d)(?!\d)",  # 2026-review
    re.ASCII,
)
_DATE_OR_NUMBER = re.compile(rf"{_DATE.pattern}|(?<=[-_ ])(\d+)(?=[-_ ]|\.\D)|\d+", re.ASCII)

_Place = tuple[str, tuple[int, ...]]


def new_by_number(changes: Mapping[str, str]) -> dict[_Place, set[str]]:
    """The new files by directory and number. ``changes``: paths with Git's letter. A rename takes no new number."""
    freed = {_place(path) for path, letter in changes.items() if letter == "D"}
    found: dict[_Place, set[str]] = {}
    for path, letter in changes.items():
        if letter == "A" and (place := _place(path)) and place not in freed:
            found.setdefault(place, set()).add(path)
    return found


def taken_twice(ours: Mapping[str, str], theirs: Mapping[str, str]) -> list[tuple[str, str]]:
    """For each number that both sides take, a file of each. ``0003_a.up.sql`` and ``0003_a.down.sql`` are one."""
    mine, others = new_by_number(ours), new_by_number(theirs)
    return [
        (min(mine[place]), min(others[place]))
        for place in sorted(mine.keys() & others.keys())
        if are_different(mine[place], others[place])
    ]


def share_numbers(paths: Collection[str]) -> bool:
    """Do different files among these have one number? Then it may be no sequence number."""
    return any(len(set(map(_stem, group))) > 1 for group in new_by_number(dict.fromkeys(paths, "A")).values())


def are_different(ours: Collection[str], theirs: Collection[str]) -> bool:
    """Do the names differ in more than their extensions?"""
    return set(map(_stem, ours)).isdisjoint(map(_stem, theirs))


def after_prefixes(path: str) -> Iterator[tuple[str, int]]:
    """Each number in a file's name that follows a prefix and is no part of a date, with the path before it."""
    if is_numbered(path):
        return
    start = path.rfind("/") + 1
    for found in _DATE_OR_NUMBER.finditer(path, start):
        if found[1]:
            yield path[: found.start()], int(found[1])


def is_numbered(path: str) -> bool:
    return _place(path) is not None


def _place(path: str) -> _Place | None:
    directory, _, name = path.rpartition("/")
    number = _NUMBER.match(name)
    if not number or _DATE.match(name):
        return None
    return directory, tuple(map(int, re.split("[._]", number[1] or number[2])))


def _stem(path: str) -> str:
    return re.sub(r"\.\D[^/]*$", "", path.rpartition("/")[2])
