"""Distinguish a deleted block that is restored from a different block that only has the same boilerplate.

This module does no I/O.
"""

from collections.abc import Collection, Iterable

from synapse_git.history.lines.line_matching import is_significant


def is_all_in_common(first: Iterable[bytes], second: Iterable[bytes], unchanged: Collection[bytes]) -> bool:
    """Return true if two blocks are different, and have only boilerplate in common.

    Each block must have a line that the other lacks, and they must share at least one line. A shared line is
    boilerplate if it is also among the file's ``unchanged`` lines. Blank lines and lone brackets are ignored.

    >>> load, save = [b"def load():", b"return None"], [b"def save():", b"return None"]
    >>> is_all_in_common(load, save, unchanged={b"return None"})
    True
    >>> is_all_in_common(load, save, unchanged=set())
    False
    """
    in_first, in_second = set(filter(is_significant, first)), set(filter(is_significant, second))
    are_different = bool(in_first - in_second) and bool(in_second - in_first)
    shared = in_first & in_second
    return are_different and bool(shared) and all(line in unchanged for line in shared)
