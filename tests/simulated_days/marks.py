"""Marks: each line that somebody writes has one, such as ``ann_0042``. It names the writer, and is never used again."""

from __future__ import annotations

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
    """Lines have no word in common. Otherwise one that replaces another would look like a rename."""
    digest = hashlib.sha256(mark.encode()).hexdigest()
    return f"{mark} = f{digest[:4]}(a{digest[4:8]}, b{digest[8:12]})"


def writer(mark: str) -> str:
    return mark.partition("_")[0]


def union(sets: Iterable[Marks]) -> Marks:
    return NONE.union(*sets)


def repeated(files: Iterable[Iterable[str]]) -> Marks:
    counts = Counter(mark for file in files for mark in file)
    return frozenset(mark for mark, count in counts.items() if count > 1)


def show(marks: Marks) -> str:
    return ", ".join(sorted(marks))
