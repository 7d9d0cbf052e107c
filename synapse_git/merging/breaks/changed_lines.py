"""The words on the lines that a change adds and removes. They tell which files are worth parsing. Pure."""

from __future__ import annotations

import re
import sys
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from synapse_git.languages.imports.bindings import WILDCARD

WORD = re.compile(r"[\w$]+")

_PYTHON_BINDING = re.compile(
    r"\s*(?:async\s+)?(?:def|class)\s+(\w+)"
    r"|\s*(?:from\s+\S+\s+)?import\b(.*)"
    r"|\s*([\w.,()\[\] ]+?)\s*(?::|=(?!=))"
    r"|\s*([\w, ]+)\)?\s*(?:#.*)?$"  # a line of a wrapped import
)
_PYTHON_HEADER = re.compile(r"def\s+(\w+)\s*\(.{0,4000}?\)\s*(?:->|:)", re.DOTALL)
_PYTHON_CLASS = re.compile(r"^class\s+(\w+)", re.MULTILINE)
_COMMENT_OR_STRING = re.compile(r"""//.*|/\*.*|^\s*\*.*|"[^"]*"|'[^']*'""")
_GO_IMPORT = re.compile(r'\s*(\w+ )?"[^" ]+"\s*(//|$)')
_MAX_LINE_CHARACTERS = 50_000  # longer ones are generated
_KEYWORDS = frozenset(
    {"self", "this", "return", "if", "else", "for", "in", "as", "try", "def", "import", "const", "let", "func", "fn"}
)


class ChangedLines(NamedTuple):
    """Rows count from 0. ``added_words``: the words on added lines. ``lost``: those whose definition may be gone.

    ``reshaped``: the functions of Python whose parameters may have changed.
    ``drops_wildcard``: a removed line has one, so names that it does not spell may be gone.
    """

    added_rows: frozenset[int] = frozenset()
    removed_rows: frozenset[int] = frozenset()
    added_words: frozenset[str] = frozenset()
    lost: frozenset[str] = frozenset()
    reshaped: frozenset[str] = frozenset()
    drops_wildcard: bool = False


def between(old: bytes, new: bytes, family: str) -> ChangedLines:
    """A line that has only moved within the file is no change."""
    old_text, new_text = (content.decode("utf-8-sig", "replace").replace("\r\n", "\n") for content in (old, new))
    old_lines, new_lines = old_text.split("\n"), new_text.split("\n")
    balance = Counter(new_lines)
    balance.subtract(Counter(old_lines))
    added = {line for line, count in balance.items() if count > 0 and len(line) <= _MAX_LINE_CHARACTERS}
    removed = {line for line, count in balance.items() if count < 0 and len(line) <= _MAX_LINE_CHARACTERS}
    if family == "Python":
        lost, reshaped = _bound_in_python(removed), _reshaped(old_text, new_text)
    else:
        lost, reshaped = _rarer(removed, added, balance), frozenset()
    if family == "Go":
        lost |= _words(filter(_GO_IMPORT.match, removed))
    rows = _rows(new_lines, added), _rows(old_lines, removed)
    return ChangedLines(*rows, _words(added), lost, reshaped, any(map(WILDCARD.search, removed)))


def _rows(lines: Sequence[str], wanted: Collection[str]) -> frozenset[int]:
    return frozenset(row for row, line in enumerate(lines) if line in wanted)


def _words(lines: Iterable[str]) -> frozenset[str]:
    return frozenset(map(sys.intern, set(WORD.findall("\n".join(lines))) - _KEYWORDS))


def _bound_in_python(lines: Iterable[str]) -> frozenset[str]:
    squeezed = (" ".join(line.split()) for line in lines)  # the pattern is slow on runs of spaces
    matches = filter(None, map(_PYTHON_BINDING.match, squeezed))
    return _words(found[found.lastindex or 0] for found in matches)


def _rarer(removed: Iterable[str], added: Iterable[str], balance: Counter[str]) -> frozenset[str]:
    """The words that the code has less often than before, and those of removed top-level lines."""
    counts = Counter[str]()
    for line in (*removed, *added):
        for word in WORD.findall(_COMMENT_OR_STRING.sub("", line)):
            counts[word] += balance[line]
    top_level = [line for line in removed if "export" in line or line[:1].isalpha()]
    return _words([*top_level, *(word for word, count in counts.items() if count < 0)])


def _reshaped(old: str, new: str) -> frozenset[str]:
    # Several classes may have the same header.
    before, after = (Counter(header.group(0, 1) for header in _PYTHON_HEADER.finditer(text)) for text in (old, new))
    names = {name for _, name in before - after}
    if "__init__" in names:
        names.update(_PYTHON_CLASS.findall(old))
    return frozenset(names)
