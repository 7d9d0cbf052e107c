"""Parse arguments that name turns (``3-5``) or lines (``a.py:30``).

A "turn" is an agent's work on one prompt. The commands `diff`, `undo`, `redo`, `commit` and `turns` use this module.
"""

import os
import re
from collections.abc import Sequence
from typing import NamedTuple

import click

from synapse_git.base import texts
from synapse_git.base.errors import UsageError

_SPAN = "[0-9]{1,99}(-[0-9]{0,99})?"
_TURNS = re.compile(f"{_SPAN}(,{_SPAN})*,?")
_MAX_SPAN = 1000
_MAX_NUMBER = 999_999_999
# Matches `a.py:30:5` and `a.py:30:`, as compilers and grep print a location.
_WITH_COLUMN = re.compile(r"(.+?):([0-9]+)(?::[0-9]+:?|:)")
# Matches `a.py#L30` and `a.py#L30-L42`, as in links on GitHub and GitLab.
_AS_LINK = re.compile(r"(.+)#L([0-9]+)(?:C[0-9]+)?(?:-L?([0-9]+)(?:C[0-9]+)?)?")

NUMBER = click.IntRange(1, _MAX_NUMBER)


class TurnNames(NamedTuple):
    """The turns that a command names.

    Attributes:
        numbers: the turns given as ``3``, ``3,5`` or ``3-5``, in ascending order.
        since: the start of an open range such as ``3-``, or else 0.
    """

    numbers: Sequence[int] = ()
    since: int = 0

    def __bool__(self) -> bool:
        return bool(self.numbers or self.since)

    def includes(self, number: int) -> bool:
        """Return true if the turn with this number is one of the named turns."""
        return number in self.numbers or 0 < self.since <= number

    @property
    def words(self) -> list[str]:
        """Operands that name the same turns."""
        return [f"{self.since}-"] if self.since else [*map(str, self.numbers)]


def is_name(word: str) -> bool:
    """Return true if ``word`` has the form of one or more turns, such as ``3``, ``3,5``, ``3-5`` or ``3-``."""
    return bool(_TURNS.fullmatch(word))


def parse(words: Sequence[str]) -> TurnNames:
    """Parse turns that were given as operands or as values of ``--turn``. Raises: UsageError."""
    spans = []
    for word in words:
        if not is_name(word):
            raise _no_turn(word)
        spans += word.rstrip(",").split(",")
    numbers = set[int]()
    for span in spans:
        start, dash, end = span.partition("-")
        first, last = int(start), int(end or start)
        if not 0 < first <= last < first + _MAX_SPAN or last > _MAX_NUMBER:
            raise _no_turn(span)
        if dash and not end:
            if len(spans) > 1:
                raise UsageError(f"{span} cannot be combined with other turns. Give its last turn too")
            return TurnNames(since=first)
        numbers.update(range(first, last + 1))
    return TurnNames(sorted(numbers))


def _no_turn(word: str) -> UsageError:
    return UsageError(f"{texts.safe(word) or 'an empty word'} names no turn. To see the numbers: synapse-git turns")


def split_place(operand: str) -> list[tuple[str, str]]:
    """List the ways to read an operand as a path and its lines, the longest path first.

    The lines are ``30`` or ``30-42``, unless they are mistyped. The caller checks which path exists.
    """
    readings = []
    if link := _AS_LINK.fullmatch(operand):
        readings.append((link[1], f"{link[2]}-{link[3] or link[2]}"))
    path, _, lines = operand.rpartition(":")
    if path:
        readings.append((path, lines))
    if with_column := _WITH_COLUMN.fullmatch(operand):
        readings.append((with_column[1], with_column[2]))
    return readings


def existing_path(directory: str, operand: str) -> str:
    """Return the path in an operand such as ``a.py`` or ``a.py:30`` if that file exists, or else ''."""
    for path, _ in [(operand, ""), *split_place(operand)]:
        if os.path.lexists(os.path.join(directory, path)):
            return path
    return ""
