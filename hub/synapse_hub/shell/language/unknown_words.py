"""What can be said about a word whose value only the shell knows.

Its *outline* is its text with a placeholder for each unknown part. Two words with equal outlines are equal, as in
``W=$TMPDIR/try; git worktree add $W; git worktree remove "$W"``.
An assignment may be skipped, so a variable with several has each of their outlines as an *alternative*.
"""

from __future__ import annotations

import glob
import re
from itertools import count, product

from synapse_hub.shell.language.scope import ShellScope

_PART = re.compile(r"\$(?P<name>[A-Za-z_]\w*|\$)|\$\{(?P<braced>[A-Za-z_]\w*)(?P<default>:-[\w/.]*)?\}|\$\([^()]*\)")
_PLACEHOLDER = re.compile(r"\0[^\0]*\0")
_CHANGING = ("RANDOM", "SRANDOM", "SECONDS", "_", "PWD", "OLDPWD", "REPLY")
_MAX_CHARACTERS = 1000
_OR = "\1"


class Outlines:
    """Makes the outlines of one command line."""

    def __init__(self) -> None:
        self._numbers = count()
        self._variables: dict[str, str] = {}

    def of(self, source: str, scope: ShellScope) -> str:
        """Outline the word that is typed as ``source``."""
        if len(source) > _MAX_CHARACTERS:
            return self._unique()
        outline = ""
        done = 0
        for part in _PART.finditer(source):
            outline = _joined(outline, source[done : part.start()])
            outline = _joined(outline, self._of_part(part, scope)[: _MAX_CHARACTERS + 1])
            done = part.end()
            if len(outline) > _MAX_CHARACTERS:
                return self._unique()
        outline = _joined(outline, source[done:]).replace('"', "")
        is_understood = not re.search(r"[$`'\\(){}*?\[]", _PLACEHOLDER.sub("", outline))
        return outline if is_understood and len(outline) <= _MAX_CHARACTERS else self._unique()

    def assign(self, name: str, outline: str = "") -> None:
        """Note a new value of a variable. Without an outline, it may be anything."""
        if outline and name in self._variables:
            outline = self._variables[name] + _OR + outline
        self._variables[name] = outline if 0 < len(outline) <= _MAX_CHARACTERS else self._unique()

    def _of_part(self, part: re.Match[str], scope: ShellScope) -> str:
        name = part["name"] or part["braced"]
        if not name or name in _CHANGING:
            return self._unique()
        value = next(iter(scope.variable(name) or ()), None)
        return value or self._variables.get(name, f"\0{name}\0")

    def _unique(self) -> str:
        return f"\0{next(self._numbers)}\0"


def alternatives(outline: str) -> list[str]:
    return list(dict.fromkeys(outline.split(_OR)))


def _joined(start: str, end: str) -> str:
    """Append each alternative of ``end`` to each of ``start``."""
    return _OR.join(map("".join, product(start.split(_OR), end.split(_OR))))


def name_pattern(outline: str) -> str:
    """A wildcard for the last component of the path that has this outline, without alternatives."""
    name = outline.rstrip("/").rpartition("/")[2]
    if name in ("", ".", ".."):
        return "*"
    return "*".join(map(glob.escape, _PLACEHOLDER.split(name)))
