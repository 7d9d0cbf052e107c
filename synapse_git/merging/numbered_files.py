"""Find new files on two branches that have the same sequence number, such as two migrations numbered 0003.

Their names differ, so Git merges them without a conflict.

A pull that repeats a number gets only a warning, since the framework's remedy needs both files. We do not look for two
heads among Alembic's revisions: each framework would need a rule, and its own check finds them.
"""

import math
import re
from collections.abc import Collection, Iterator, Mapping

# The number at the start of a name: 0003_users.sql, 12-title.md, 1.2.0.md, or Flyway's V1_2__users.sql.
_NUMBER = re.compile(r"V(\d+(?:[._]\d+)*)__|(\d+(?:\.\d+)*)(?=[-_. ])", re.ASCII)
_YEAR, _MONTH, _DAY = r"(?:19|20)\d\d", "(?:0[1-9]|1[0-2])", r"(?:0[1-9]|[12]\d|3[01])"
# A date is not a sequence number.
_DATE = re.compile(
    rf"V?(?:{_YEAR}[-_.]\d\d?[-_.]\d\d?"  # 2026-03-01, 2026-3-1
    rf"|{_YEAR}[-_.]?{_MONTH}(?:{_DAY}\d*)?"  # 2026-03, 20260301120000
    rf"|\d\d?[-_.]\d\d?[-_.]{_YEAR}"  # 01-03-2026
    rf"|[1-9]\d[-_.]?{_MONTH}[-_.]?{_DAY}"  # 260301
    r"|20[2-9]\d)(?!\d)",  # 2026-review
    re.ASCII,
)
# Group 1 is a number after a separator, such as 12 in adr-12-title.md. The other alternatives only skip over dates and
# other digits.
_DATE_OR_NUMBER = re.compile(rf"{_DATE.pattern}|(?<=[-_ ])(\d+)(?=[-_ ]|\.\D)|\d+", re.ASCII)

MERGED = -math.inf
"""For `free_number`, the time of a file that the base branch has."""

# A directory, and a sequence number within it.
_Slot = tuple[str, tuple[int, ...]]


def new_by_number(changes: Mapping[str, str]) -> dict[_Slot, set[str]]:
    """Group the added files by directory and number.

    ``changes`` maps each path to Git's status letter. A number does not count if a deleted file had it too, since that
    is a rename.
    """
    freed = {_slot(path) for path, letter in changes.items() if letter == "D"}
    added: dict[_Slot, set[str]] = {}
    for path, letter in changes.items():
        if letter == "A" and (slot := _slot(path)) and slot not in freed:
            added.setdefault(slot, set()).add(path)
    return added


def taken_twice(ours: Mapping[str, str], theirs: Mapping[str, str]) -> list[tuple[str, str]]:
    """Return our file and their file for each number that both sides have newly used.

    Names that differ only in their extensions, like ``0003_a.up.sql`` and ``0003_a.down.sql``, count as one file.

    >>> taken_twice({"db/0003_users.sql": "A"}, {"db/0003_carts.sql": "A"})
    [('db/0003_users.sql', 'db/0003_carts.sql')]
    """
    our_files, their_files = new_by_number(ours), new_by_number(theirs)
    return [
        (min(our_files[slot]), min(their_files[slot]))
        for slot in sorted(our_files.keys() & their_files.keys())
        if are_different(our_files[slot], their_files[slot])
    ]


def share_numbers(paths: Collection[str]) -> bool:
    """Return true if different files among ``paths`` have the same number, which may then not be a sequence number."""
    return any(len(set(map(_stem, group))) > 1 for group in new_by_number(dict.fromkeys(paths, "A")).values())


def are_different(ours: Collection[str], theirs: Collection[str]) -> bool:
    """Return true if no name in ``ours`` equals a name in ``theirs``, ignoring directories and extensions."""
    return set(map(_stem, ours)).isdisjoint(map(_stem, theirs))


def after_prefixes(path: str) -> Iterator[tuple[str, int]]:
    """Yield each number that follows a prefix in the file's name, with the path up to that number. Skip dates.

    >>> list(after_prefixes("docs/adr-12-title.md"))
    [('docs/adr-', 12)]
    """
    if not is_numbered(path):
        for prefix, digits in _written_numbers(path).items():
            yield prefix, int(digits)


def free_number(path: str, rival: str, written_at: Mapping[str, float]) -> str:
    """Return a new number for ``path``, which has the same number as the earlier file ``rival``.

    ``written_at`` has the directory's files on all known branches, including these two. If several files must change,
    each gets a number of its own, and they keep their order.

    >>> times = {"001_a.sql": MERGED, "002_ana.sql": 10, "002_ben.sql": 20, "002_cy.sql": 30}
    >>> free_number("002_ben.sql", "002_ana.sql", times), free_number("002_cy.sql", "002_ana.sql", times)
    ('003', '004')
    """
    own, rivals = _written_numbers(path), _written_numbers(rival)
    prefix = next(prefix for prefix in own if prefix in rivals and _value(own[prefix]) == _value(rivals[prefix]))
    numbers = {file: digits for file in written_at if (digits := _written_numbers(file).get(prefix))}
    in_order = sorted(numbers, key=lambda file: (_value(numbers[file]), written_at[file], file))
    # Count the files before `path` that need a new number too. Compare stems, since `.up.sql` and `.down.sql` are one.
    keepers, displaced = dict[tuple[int, ...], str](), set[str]()
    for file in in_order[: in_order.index(path)]:
        keeper = keepers.setdefault(_value(numbers[file]), _stem(file))
        if _stem(file) not in (keeper, _stem(path)) and written_at[file] != MERGED:
            displaced.add(_stem(file))
    highest = numbers[in_order[-1]]
    last_part = re.split("[._]", highest)[-1]
    return highest.removesuffix(last_part) + str(int(last_part) + 1 + len(displaced)).zfill(len(last_part))


def _written_numbers(path: str) -> dict[str, str]:
    """Return the numbers in the file's name as they are written, each under the part of the path before it."""
    start = path.rfind("/") + 1
    if is_numbered(path) and (leading := _NUMBER.match(path, start)):
        return {path[:start]: leading[1] or leading[2]}
    return {path[: found.start()]: found[1] for found in _DATE_OR_NUMBER.finditer(path, start) if found[1]}


def has_number(path: str) -> bool:
    """Return true if the file's name has a number, at its start or after a prefix."""
    return bool(_written_numbers(path))


def is_numbered(path: str) -> bool:
    return _slot(path) is not None


def _slot(path: str) -> _Slot | None:
    directory, _, name = path.rpartition("/")
    number = _NUMBER.match(name)
    if not number or _DATE.match(name):
        return None
    return directory, _value(number[1] or number[2])


def _value(digits: str) -> tuple[int, ...]:
    return tuple(map(int, re.split("[._]", digits)))


def _stem(path: str) -> str:
    return re.sub(r"\.\D[^/]*$", "", path.rpartition("/")[2])
