"""Find the words that differ between a removed line of a patch and the added line that replaces it."""

import re
from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from typing import NamedTuple

Ranges = Sequence[tuple[int, int]]
"""The (start, end) ranges of changed words in a line. They count code points, without the leading + or -."""

_TOKEN = re.compile(r"\w+|\s+|.")
# Lines that are less similar than this get no highlighted words, since the highlights would be noise.
_MIN_SIMILARITY = 0.5
# How many added lines are tried as the replacement of a removed one.
_LOOKAHEAD = 8
# Matching takes quadratic time, so its cost is counted in pairs of tokens. These are the limits for one pair of lines
# and for a whole patch, and the least that a pair of lines is charged.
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
    """Return the ranges of changed words, by the index of their line in the patch.

    In a very large patch, the lines at the end get no ranges.
    """
    ranges_by_line: dict[int, Ranges] = {}
    budget = _MAX_PATCH_COST
    for removed, added in _replacements(patch):
        first_unpaired = 0
        for old in removed:
            candidates = {}
            for at, new in enumerate(added[first_unpaired : first_unpaired + _LOOKAHEAD], first_unpaired):
                cost = max(len(old.tokens) * len(new.tokens), _MIN_LINE_COST)
                if cost > _MAX_LINE_COST:
                    continue
                budget -= cost
                if budget < 0:
                    return ranges_by_line
                candidates[at] = _compare(old.tokens, new.tokens)
            if not candidates:
                continue
            at, best = max(candidates.items(), key=lambda candidate: candidate[1].similarity)
            if best.similarity >= _MIN_SIMILARITY:
                ranges_by_line[old.at] = best.removed
                ranges_by_line[added[at].at] = best.added
                first_unpaired = at + 1
    return ranges_by_line


def _replacements(patch: str) -> Iterator[tuple[list[_Line], list[_Line]]]:
    """Yield each run of removed lines together with the added lines that follow it."""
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
        # A "\ No newline at end of file" line may come between the removed and the added lines. It ends no run.
        elif sign != "\\":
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
            common += _count_non_blank(old[old_start:old_end])
        else:
            _mark(removed, old, old_start, old_end)
            _mark(added, new, new_start, new_end)
    return _Comparison(2 * common / max(_count_non_blank(old) + _count_non_blank(new), 1), removed, added)


def _count_non_blank(tokens: list[str]) -> int:
    """Count the non-blank characters. Blanks are skipped, because equal indentation does not make two lines similar."""
    return sum(len(token.strip()) for token in tokens)


def _mark(ranges: list[tuple[int, int]], tokens: list[str], first: int, end: int) -> None:
    """Append the range of ``tokens[first:end]``, and join it to the previous range if only blanks are between them."""
    if first == end:
        return
    before = "".join(tokens[:first])
    start = len(before)
    if ranges and before[ranges[-1][1] :].isspace():
        start, _ = ranges.pop()
    ranges.append((start, len("".join(tokens[:end]))))
