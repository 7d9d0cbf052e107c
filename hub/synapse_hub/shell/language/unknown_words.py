"""Compare shell words whose values cannot be known before the command line runs.

In ``W=$TMPDIR/try; git worktree add $W; git worktree remove "$W"``, the path is unknown. But both commands clearly use
the same path. To detect that, each unknown word gets an "outline": its text, with a placeholder for each unknown part.
Two words with equal outlines have equal values.

An assignment may be in a branch that is skipped. So a variable that is assigned several times keeps the outline of each
assignment, as "alternatives".
"""

import glob
import re
from itertools import count, product

from synapse_hub.shell.language.scope import ShellScope

# Matches `$name`, `$$`, `${name}`, `${name:-default}` or `$(command)`.
_PART = re.compile(r"\$(?P<name>[A-Za-z_]\w*|\$)|\$\{(?P<braced>[A-Za-z_]\w*)(?P<default>:-[\w/.]*)?\}|\$\([^()]*\)")
# A placeholder is a variable's name or a unique number, between two NUL characters.
_PLACEHOLDER = re.compile(r"\0[^\0]*\0")
# Variables whose value can change without an assignment.
_CHANGING = ("RANDOM", "SRANDOM", "SECONDS", "_", "PWD", "OLDPWD", "REPLY")
_MAX_CHARACTERS = 1000
# Separates the alternatives in an outline.
_OR = "\1"


class Outlines:
    """Makes the outlines of one command line."""

    def __init__(self) -> None:
        self._numbers = count()
        self._variables: dict[str, str] = {}

    def of(self, source: str, scope: ShellScope) -> str:
        """Return the outline of the word whose source text is ``source``."""
        if len(source) > _MAX_CHARACTERS:
            return self._unique()
        outline = ""
        position = 0
        for part in _PART.finditer(source):
            outline = _joined(outline, source[position : part.start()])
            outline = _joined(outline, self._of_part(part, scope)[: _MAX_CHARACTERS + 1])
            position = part.end()
            if len(outline) > _MAX_CHARACTERS:
                return self._unique()
        outline = _joined(outline, source[position:]).replace('"', "")
        # If other shell syntax remains, such as a wildcard, the word cannot be compared with any other word.
        is_understood = not re.search(r"[$`'\\(){}*?\[]", _PLACEHOLDER.sub("", outline))
        return outline if is_understood and len(outline) <= _MAX_CHARACTERS else self._unique()

    def assign(self, name: str, outline: str = "") -> None:
        """Record an assignment to a variable. Without an ``outline``, the new value may be anything."""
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
        """Return a new placeholder, which differs from all others."""
        return f"\0{next(self._numbers)}\0"


def alternatives(outline: str) -> list[str]:
    return list(dict.fromkeys(outline.split(_OR)))


def _joined(start: str, end: str) -> str:
    """Append each alternative of ``end`` to each of ``start``."""
    return _OR.join(map("".join, product(start.split(_OR), end.split(_OR))))


def name_pattern(outline: str) -> str:
    """Return a wildcard that matches the last component of the path with this outline.

    The outline must be a single alternative.
    """
    name = outline.rstrip("/").rpartition("/")[2]
    if name in ("", ".", ".."):
        return "*"
    return "*".join(map(glob.escape, _PLACEHOLDER.split(name)))
