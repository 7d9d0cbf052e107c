"""Collect the words on the lines that a change adds and removes.

Parsing is slow. The search for broken merges compares these words first, to decide which files are worth parsing.
This module does no I/O.
"""

import re
import sys
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from synapse_git.languages.imports.bindings import WILDCARD

WORD = re.compile(r"[\w$]+")

# Matches a line that may bind a name: `def total`, `from cart import total`, `total = 1` or `total: int`.
_PYTHON_BINDING = re.compile(
    r"\s*(?:async\s+)?(?:def|class)\s+(\w+)"
    r"|\s*(?:lazy\s+)?(?:from\s+\S+\s+)?import\b(.*)"
    r"|\s*([\w.,()\[\] ]+?)\s*(?::|=(?!=))"
    r"|\s*([\w, ]+)\)?\s*(?:#.*)?$"  # a line of a wrapped import
)
_PYTHON_HEADER = re.compile(r"def\s+(\w+)\s*\(.{0,4000}?\)\s*(?:->|:)", re.DOTALL)
_PYTHON_CLASS = re.compile(r"^class\s+(\w+)", re.MULTILINE)
_COMMENT_OR_STRING = re.compile(r"""//.*|/\*.*|^\s*\*.*|"[^"]*"|'[^']*'""")
_GO_IMPORT = re.compile(r'\s*(\w+ )?"[^" ]+"\s*(//|$)')
# Longer lines are assumed to be generated, and are ignored.
_MAX_LINE_CHARACTERS = 50_000
_KEYWORDS = frozenset(
    {"self", "this", "return", "if", "else", "for", "in", "as", "try", "def", "import", "const", "let", "func", "fn"}
)


class ChangedLines(NamedTuple):
    """A summary of the lines in which two versions of a file differ. Rows count from 0.

    Attributes:
        added_words: the words on added lines.
        lost: the words whose definition may have been removed.
        reshaped: the names of the Python functions whose parameters may have changed.
        drops_wildcard: true if a removed line has a wildcard, as in ``from cart import *``. Names that the line does
            not spell out may then be gone.
    """

    added_rows: frozenset[int] = frozenset()
    removed_rows: frozenset[int] = frozenset()
    added_words: frozenset[str] = frozenset()
    lost: frozenset[str] = frozenset()
    reshaped: frozenset[str] = frozenset()
    drops_wildcard: bool = False


def between(old: bytes, new: bytes, family: str) -> ChangedLines:
    """Compare two versions of a file in the language ``family``. A line that has only moved counts as unchanged."""
    old_text, new_text = (content.decode("utf-8-sig", "replace").replace("\r\n", "\n") for content in (old, new))
    old_lines, new_lines = old_text.split("\n"), new_text.split("\n")
    count_changes = Counter(new_lines)
    count_changes.subtract(Counter(old_lines))
    added = {line for line, count in count_changes.items() if count > 0 and len(line) <= _MAX_LINE_CHARACTERS}
    removed = {line for line, count in count_changes.items() if count < 0 and len(line) <= _MAX_LINE_CHARACTERS}
    if family == "Python":
        lost, reshaped = _bound_in_python(removed), _names_with_changed_headers(old_text, new_text)
    else:
        lost, reshaped = _possibly_lost_words(removed, added, count_changes), frozenset()
    if family == "Go":
        lost |= _words(filter(_GO_IMPORT.match, removed))
    rows = _rows(new_lines, added), _rows(old_lines, removed)
    return ChangedLines(*rows, _words(added), lost, reshaped, any(map(WILDCARD.search, removed)))


def _rows(lines: Sequence[str], wanted: Collection[str]) -> frozenset[int]:
    return frozenset(row for row, line in enumerate(lines) if line in wanted)


def _words(lines: Iterable[str]) -> frozenset[str]:
    return frozenset(map(sys.intern, set(WORD.findall("\n".join(lines))) - _KEYWORDS))


def _bound_in_python(lines: Iterable[str]) -> frozenset[str]:
    """Return the words that these Python lines may define, import or assign."""
    squeezed = (" ".join(line.split()) for line in lines)  # the pattern is slow on runs of spaces
    matches = filter(None, map(_PYTHON_BINDING.match, squeezed))
    return _words(found[found.lastindex or 0] for found in matches)


def _possibly_lost_words(removed: Iterable[str], added: Iterable[str], count_changes: Counter[str]) -> frozenset[str]:
    """Return the words that occur less often in the code than before, and the words of removed top-level lines."""
    counts = Counter[str]()
    for line in (*removed, *added):
        for word in WORD.findall(_COMMENT_OR_STRING.sub("", line)):
            counts[word] += count_changes[line]
    top_level = [line for line in removed if "export" in line or line[:1].isalpha()]
    return _words([*top_level, *(word for word, count in counts.items() if count < 0)])


def _names_with_changed_headers(old: str, new: str) -> frozenset[str]:
    """Return the names of the Python functions whose ``def`` header has changed or is gone.

    If an ``__init__`` is among them, the names of the file's top-level classes are included too.
    """
    # Count the headers, because methods of several classes may have the same header.
    before, after = (Counter(header.group(0, 1) for header in _PYTHON_HEADER.finditer(text)) for text in (old, new))
    names = {name for _, name in before - after}
    if "__init__" in names:
        names.update(_PYTHON_CLASS.findall(old))
    return frozenset(names)
