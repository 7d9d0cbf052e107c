"""What can be said about a word whose value only the shell knows.

Its *outline* is its text with a placeholder for each unknown part. Two words with equal outlines are equal, as in
``W=$TMPDIR/try; git worktree add $W; git worktree remove "$W"``.
"""

from __future__ import annotations

import glob
import re
from itertools import count

from synapse_hub.guard.shell.language.scope import Scope

_PART = re.compile(r"\$(?P<name>[A-Za-z_]\w*|\$)|\$\{(?P<braced>[A-Za-z_]\w*)(?P<default>:-[\w/.]*)?\}|\$\([^()]*\)")
_PLACEHOLDER = re.compile(r"\0[^\0]*\0")
_CHANGING = ("RANDOM", "SRANDOM", "SECONDS", "_", "PWD", "OLDPWD", "REPLY")
_MAX_CHARACTERS = 1000


class Outlines:
    """Makes the outlines of one command line."""

    def __init__(self) -> None:
        self._numbers = count()
        self._variables: dict[str, str] = {}

    def of(self, source: str, scope: Scope) -> str:
        """Outline the word that is typed as ``source``."""
        if len(source) > _MAX_CHARACTERS:
            return self._unique()
        outline = _PART.sub(lambda part: self._of_part(part, scope), source).replace('"', "")
        is_understood = not re.search(r"[$`'\\(){}*?\[]", _PLACEHOLDER.sub("", outline))
        return outline if is_understood and len(outline) <= _MAX_CHARACTERS else self._unique()

    def assign(self, name: str, outline: str = "") -> None:
        """Note a new value of a variable. A second one keeps no outline, since its branch may be skipped."""
        self._variables[name] = outline if outline and name not in self._variables else self._unique()

    def _of_part(self, part: re.Match[str], scope: Scope) -> str:
        name = part["name"] or part["braced"]
        if not name or name in _CHANGING:
            return self._unique()
        value = next(iter(scope.variable(name) or ()), None)
        return value or self._variables.get(name, f"\0{name}\0")

    def _unique(self) -> str:
        return f"\0{next(self._numbers)}\0"


def name_pattern(outline: str) -> str:
    """A wildcard for the last component of the path that has this outline."""
    name = outline.rstrip("/").rpartition("/")[2]
    if name in ("", ".", ".."):
        return "*"
    return "*".join(map(glob.escape, _PLACEHOLDER.split(name)))
