"""Decide whether two texts are the same file under two names, as after a rename.

A new file counts as an old one if it has at least half of the old file's lines. Order, layout and lines without words
are ignored. This is the project's only measure for that question. This module does no I/O.
"""

import os
from collections.abc import Callable, Iterable

from synapse_git.history.lines.line_matching import fingerprint, is_significant

_MIN_SHARE = 0.5  # Git's default
_MAX_CANDIDATES = 20


def likeness(old: Iterable[bytes], new: Iterable[bytes], *, may_grow: bool = True) -> float:
    """Return the share of the lines of ``old`` that ``new`` has too, or 0 if that is less than half.

    If ``may_grow`` is false, the share is of the longer text, as in Git. Use that to predict what Git will do, or if
    nothing but the content suggests a rename.

    >>> old, new = [b"a", b"b"], [b"a", b"b", b"c", b"d"]
    >>> likeness(old, new), likeness(old, new, may_grow=False)
    (1.0, 0.5)
    """
    old_code, new_code = _code(old), _code(new)
    size = len(old_code) if may_grow else max(len(old_code), len(new_code))
    share = len(old_code & new_code) / max(size, 1)
    return share if share >= _MIN_SHARE else 0.0


def is_same(old: Iterable[bytes], new: Iterable[bytes]) -> bool:
    return likeness(old, new) > 0


def has_part(old: Iterable[bytes], new: Iterable[bytes]) -> bool:
    """Return true if ``new`` has any line of ``old``, as each part of a split file does."""
    return not _code(old).isdisjoint(_code(new))


def matches(
    path: str,
    old: Iterable[bytes],
    candidates: Iterable[str],
    lines_of: Callable[[str], Iterable[bytes]],
    *,
    may_grow: bool = True,
) -> list[str]:
    """Return the ``candidates`` that may be the new name of ``path``, whose lines were ``old``. The likeliest is first.

    Only the candidates with the nearest paths are read. The search stops at a file that has exactly the lines ``old``.
    """
    lines = list(old)
    shares: dict[str, float] = {}
    for candidate in sorted(candidates, key=lambda other: _distance(path, other))[:_MAX_CANDIDATES]:
        new = list(lines_of(candidate))
        if lines and new == lines:
            return [candidate]
        if share := likeness(lines, new, may_grow=may_grow):
            shares[candidate] = share
    return sorted(shares, key=lambda candidate: -shares[candidate])


def _distance(path: str, other: str) -> tuple[bool, int, str]:
    """Return a sort key that puts files of the same name first, and then those that share the longest directory."""
    has_other_name = os.path.basename(path) != os.path.basename(other)
    return has_other_name, -len(os.path.commonpath([path, other])), other


def _code(lines: Iterable[bytes]) -> set[bytes]:
    return set(map(fingerprint, filter(is_significant, lines)))
