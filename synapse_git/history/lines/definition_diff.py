"""Diff code so that a function which moves keeps its own lines. Pure.

Functions often end alike. The shortest diff then leaves the end of a moved function in place, as the end of its
neighbour. The text comes out right, but not with another writer's changes to one of the two taken out.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import Hunk, indentation

_DEFINITION = re.compile(rb"\s*(?:(?:export|pub|async) +)*(?:def|class|function|func|fn) +(?:\([^()]*\) +)?(\w+)")
_CLOSING = re.compile(rb"\s*(?:[])}]|end\b)")


def defined_name(text: bytes) -> bytes:
    """Return the name of the function or class that begins in this line, or b''."""
    found = _DEFINITION.match(text)
    return found[1] if found else b""


def hunks(old: Sequence[bytes], new: Sequence[bytes]) -> list[Hunk]:
    """As `line_matching.hunks`. If a definition moves, lines are equal only within definitions of the same name."""
    plain = line_matching.hunks(old, new)
    if len(plain) < 2 or not _moves_a_definition(old, plain):
        return plain
    # A name that only one side has may have been renamed, so all those count as one.
    common = defined_names(old) & defined_names(new)
    found = []
    for start, end, added in line_matching.hunks(_labelled(old, common), _labelled(new, common)):
        found.append(Hunk(start, end, [text.rpartition(b"\0")[0] + _end_of(text) for text in added]))
    return found


def enclosing_names(texts: Iterable[bytes]) -> list[bytes]:
    """Name the innermost definition around each line, by indentation. A blank line goes with the one above."""
    names = []
    open_definitions = [(-1, b"")]
    for text in texts:
        depth = len(indentation(text))
        if _CLOSING.match(text):
            depth += 1
        while text.strip() and open_definitions[-1][0] >= depth:
            open_definitions.pop()
        if name := defined_name(text):
            open_definitions.append((depth, name))
        names.append(open_definitions[-1][1])
    return names


def _moves_a_definition(old: Sequence[bytes], changes: Sequence[Hunk]) -> bool:
    leaving: set[bytes] = set()
    arriving: set[bytes] = set()
    for start, end, new in changes:
        before, after = defined_names(old[start:end]), defined_names(new)
        leaving |= before - after
        arriving |= after - before
    return not leaving.isdisjoint(arriving)


def defined_names(texts: Iterable[bytes]) -> set[bytes]:
    return set(map(defined_name, texts)) - {b""}


def _labelled(texts: Sequence[bytes], common: set[bytes]) -> list[bytes]:
    """Append its definition's name to each line. The diff places hunks by the indentation, so that stays in front."""
    labelled = []
    for text, name in zip(texts, enclosing_names(texts), strict=True):
        label = name if name in common else b""
        labelled.append(text.removesuffix(b"\n") + b"\0" + label + _end_of(text))
    return labelled


def _end_of(text: bytes) -> bytes:
    return b"\n" if text.endswith(b"\n") else b""
