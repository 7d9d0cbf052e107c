"""Marks: unique identifiers, such as ``ann_0042``, in the lines that the simulation writes.

A mark names the line's writer and is never used again. So a text search shows whose lines a file, a commit or a patch
contains.
"""

import hashlib
import re
from collections import Counter
from collections.abc import Iterable

Marks = frozenset[str]
Order = tuple[str, ...]
"""The marks of one file, from top to bottom."""
NONE: Marks = frozenset()
COMMON_LINE = "pass"
"""Anybody may write this line, any number of times. It has no mark."""
_MARK = re.compile(r"\b[a-z]+[0-9]*_[0-9]{4}\b")


def find(text: str) -> Marks:
    return frozenset(_MARK.findall(text))


def in_order(text: str) -> Order:
    return tuple(_MARK.findall(text))


def line(mark: str) -> str:
    """Return the line of code for a mark.

    Different lines have no word in common. Otherwise a line that replaces another would look like a rename.
    """
    digest = hashlib.sha256(mark.encode()).hexdigest()
    return f"{mark} = f{digest[:4]}(a{digest[4:8]}, b{digest[8:12]})"


def writer(mark: str) -> str:
    return mark.partition("_")[0]


def union(sets: Iterable[Marks]) -> Marks:
    return NONE.union(*sets)


def repeated(files: Iterable[Iterable[str]]) -> Marks:
    """Return the marks that occur more than once in all of ``files`` together."""
    counts = Counter(*file for file in files)
    return frozenset(mark for mark, count in counts.items() if count > 1)


def show(marks: Marks) -> str:
    return ", ".join(sorted(marks))
