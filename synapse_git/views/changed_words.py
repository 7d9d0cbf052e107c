"""Find the words that differ between a removed line of a patch and the added line that replaces it."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from typing import NamedTuple

Ranges = Sequence[tuple[int, int]]
"""Start and end in a line's text, in code points, not counting its sign."""

_TOKEN = re.compile(r"\w+|\s+|.")
# Marks in lines that have less in common would be noise.
_MIN_SIMILARITY = 0.5
# How many added lines are tried as the replacement of a removed one.
_LOOKAHEAD = 8
# Matching is quadratic. These limit the pairs of tokens, for two lines and for a whole patch.
_MAX_LINE_COST = 40_000
_MAX_PATCH_COST = 2_000_000
_MIN_LINE_COST = 400


class _Line(NamedTuple):
    at: int
    tokens: list[str]


class _Comparison(NamedTuple):
    similarity: float
    removed: Ranges
    added: Ranges


def find(patch: str) -> dict[int, Ranges]:
    """The changed words, by the index of their line in the patch. The end of a very large patch gets none."""
    found: dict[int, Ranges] = {}
    budget = _MAX_PATCH_COST
    for removed, added in _replacements(patch):
        first_free = 0
        for old in removed:
            candidates = {}
            for at, new in enumerate(added[first_free : first_free + _LOOKAHEAD], first_free):
                cost = max(len(old.tokens) * len(new.tokens), _MIN_LINE_COST)
                if cost > _MAX_LINE_COST:
                    continue
                budget -= cost
                if budget < 0:
                    return found
                candidates[at] = _compare(old.tokens, new.tokens)
            if not candidates:
                continue
            at, best = max(candidates.items(), key=lambda candidate: candidate[1].similarity)
            if best.similarity >= _MIN_SIMILARITY:
                found[old.at] = best.removed
                found[added[at].at] = best.added
                first_free = at + 1
    return found


def _replacements(patch: str) -> Iterator[tuple[list[_Line], list[_Line]]]:
    """Each run of removed lines, with the added lines that follow it."""
    removed: list[_Line] = []
    added: list[_Line] = []
    in_hunk = False
    for at, line in enumerate([*patch.split("\n"), ""]):
        sign, text = line[:1], line[1:].removesuffix("\r")
        if in_hunk and sign == "-":
            removed.append(_Line(at, _TOKEN.findall(text)))
        elif in_hunk and sign == "+":
            if removed:
                added.append(_Line(at, _TOKEN.findall(text)))
        elif sign != "\\":  # "\ No newline at end of file" may stand between the two
            if added:
                yield removed, added
            removed, added = [], []
            in_hunk = sign in ("@", " ")


def _compare(old: list[str], new: list[str]) -> _Comparison:
    removed: list[tuple[int, int]] = []
    added: list[tuple[int, int]] = []
    common = 0
    for kind, old_start, old_end, new_start, new_end in SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        if kind == "equal":
            common += _letters(old[old_start:old_end])
        else:
            _mark(removed, old, old_start, old_end)
            _mark(added, new, new_start, new_end)
    return _Comparison(2 * common / max(_letters(old) + _letters(new), 1), removed, added)


def _letters(tokens: list[str]) -> int:
    """Blanks do not count: equal indentation does not make two lines similar."""
    return sum(len(token.strip()) for token in tokens)


def _mark(ranges: list[tuple[int, int]], tokens: list[str], first: int, end: int) -> None:
    """Add the range of these tokens. Join it to the previous one if only blanks are between them."""
    if first == end:
        return
    before = "".join(tokens[:first])
    start = len(before)
    if ranges and before[ranges[-1][1] :].isspace():
        start, _ = ranges.pop()
    ranges.append((start, len("".join(tokens[:end]))))
