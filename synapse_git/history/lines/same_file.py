"""The one measure of whether two texts are the same file under two names. Pure.

A new file is an old one if it has at least half of that file's lines. Order, layout and lines without words do not
count.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable

from synapse_git.history.lines.line_matching import fingerprint, is_significant

_MIN_SHARE = 0.5  # Git's default
_MAX_CANDIDATES = 20


def likeness(old: Iterable[bytes], new: Iterable[bytes], *, may_grow: bool = True) -> float:
    """The share of the lines of ``old`` that ``new`` has, or 0 if it is another file.

    Without ``may_grow`` it is the share of the longer text, as in Git. Use that to predict what Git will do, or if
    nothing but the content suggests a rename.
    """
    old_code, new_code = _code(old), _code(new)
    size = len(old_code)
    if not may_grow:
        size = max(size, len(new_code))
    share = len(old_code & new_code) / max(size, 1)
    return share if share >= _MIN_SHARE else 0.0


def is_same(old: Iterable[bytes], new: Iterable[bytes]) -> bool:
    return likeness(old, new) > 0


def has_part(old: Iterable[bytes], new: Iterable[bytes]) -> bool:
    """Has ``new`` any line of ``old``, as each part of a split file does?"""
    return not _code(old).isdisjoint(_code(new))


def matches(
    path: str,
    old: Iterable[bytes],
    candidates: Iterable[str],
    lines_of: Callable[[str], Iterable[bytes]],
    *,
    may_grow: bool = True,
) -> list[str]:
    """The candidates that may be the file which had the lines ``old`` at ``path``, the likeliest first.

    Only those with the nearest paths are read, up to the first that has exactly these lines.
    """
    lines = list(old)
    found: dict[str, float] = {}
    for candidate in sorted(candidates, key=lambda other: _distance(path, other))[:_MAX_CANDIDATES]:
        new = list(lines_of(candidate))
        if lines and new == lines:
            return [candidate]
        if share := likeness(lines, new, may_grow=may_grow):
            found[candidate] = share
    return sorted(found, key=lambda candidate: -found[candidate])


def _distance(path: str, other: str) -> tuple[bool, int, str]:
    has_other_name = os.path.basename(path) != os.path.basename(other)
    return has_other_name, -len(os.path.commonpath([path, other])), other


def _code(lines: Iterable[bytes]) -> set[bytes]:
    return set(map(fingerprint, filter(is_significant, lines)))
