"""Tell a block that comes back from another block that only has the same boilerplate. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from synapse_git.history.lines.line_matching import is_significant


def is_all_in_common(first: Iterable[bytes], second: Iterable[bytes], unchanged: Collection[bytes]) -> bool:
    """Has each block lines of its own, and do they share only lines that the file's ``unchanged`` ones have too?"""
    in_first, in_second = set(filter(is_significant, first)), set(filter(is_significant, second))
    are_different = bool(in_first - in_second) and bool(in_second - in_first)
    shared = in_first & in_second
    return are_different and bool(shared) and all(line in unchanged for line in shared)
