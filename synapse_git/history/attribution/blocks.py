"""Judge lines together with their block: how much of it a text quotes, and where two writers' blocks meet. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import TypeVar

from synapse_git.history.attribution import words

# A run is traced back over this many lines at most. That bounds the work in repetitive text.
_MAX_LINES_BACK = 20
_OPENINGS = (b"{", b"[", b"(", b"/*", b"/**", b"<!--")

_Label = TypeVar("_Label")


def run_lengths(lines: Sequence[bytes], text: bytes) -> list[int]:
    """For each line, the number of words in the longest run of whole lines around it that ``text`` has; else 0.

    ``lines`` and ``text`` are `words.hashed`.
    """
    lengths = [0] * len(lines)
    first, run, at = 0, b"", -1
    for index, line in enumerate([*lines, None]):
        if line is not None and run and (longer := _find_longer(text, run, line, at)) >= 0:
            run, at = run + line, longer
            continue
        for inside in range(first, index):
            lengths[inside] = max(lengths[inside], len(run) // words.WORD_BYTES)
        first, run = index, b""
        if line and line in text:
            first = _start_of_run(lines, index, text)
            run = b"".join(lines[first : index + 1])
            at = text.find(run)
    return lengths


def _find_longer(text: bytes, run: bytes, line: bytes, at: int) -> int:
    """Where ``text`` has ``run`` and then ``line``, or -1. It has ``run`` at ``at``, and not before."""
    return at if text.startswith(line, at + len(run)) else text.find(run + line, at)


def _start_of_run(lines: Sequence[bytes], last: int, text: bytes) -> int:
    """Where the longest quoted run that ends at ``last`` begins. Its first lines may also end the run before it."""
    first = last
    while first > max(last - _MAX_LINES_BACK, 0) and b"".join(lines[first - 1 : last + 1]) in text:
        first -= 1
    return first


def spread(labels: Mapping[int, _Label], lines: Sequence[bytes]) -> list[_Label]:
    """Give each of ``lines`` the label of its block. ``labels``: by ascending index, for at least one line."""
    known = list(labels)
    by_line: list[_Label] = []
    for above, below in pairwise(known):
        by_line += [labels[above]] * (_start_of_block(lines, above, below) - len(by_line))
    return by_line + [labels[known[-1]]] * (len(lines) - len(by_line))


def _start_of_block(lines: Sequence[bytes], above: int, below: int) -> int:
    """The first line of the block with the line ``below``, if the line ``above`` is in another block."""
    blanks = [index for index in range(above + 1, below) if not lines[index].strip()]
    if not blanks:
        start = below
        while start - 1 > above and lines[start - 1].strip() in _OPENINGS:
            start -= 1
        return start
    start = blanks[-1] + 1
    if not lines[0].strip():  # as with appended functions, each block brings the blank lines above it
        while start - 1 in blanks:
            start -= 1
    return start
