"""Helpers for finding the writer of a line from the lines around it.

`run_lengths` measures how much of a block of lines occurs in a command's text. `spread` decides where one writer's
block ends and the next writer's begins. A "run" is a sequence of consecutive lines. This module does no I/O.
"""

from collections.abc import Mapping, Sequence
from itertools import pairwise

from synapse_git.history.attribution import words

# Extend a run backwards by at most this many lines. That bounds the time spent on repetitive text.
_MAX_LINES_BACK = 20
_OPENINGS = (b"{", b"[", b"(", b"/*", b"/**", b"<!--")


def run_lengths(lines: Sequence[bytes], text: bytes) -> list[int]:
    """Return, for each line, the number of words in the longest run that includes the line and occurs in ``text``.

    The number is 0 if the line does not occur. ``text`` and each of ``lines`` must be results of `words.hashed`.

    >>> lines = [words.hashed(words.split(line)) for line in (b"x = 1", b"return x", b"pass")]
    >>> run_lengths(lines, words.hashed(words.split(b"echo 'x = 1; return x' > a.py")))
    [4, 4, 0]
    """
    lengths = [0] * len(lines)
    # The current run starts at ``lines[first]``, and ``at`` is its position in ``text``.
    first, run, at = 0, b"", -1
    # The final None ends the last run.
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
    """Return the first position in ``text`` of ``run`` followed by ``line``, or -1.

    ``at`` must be the first position of ``run`` in ``text``.
    """
    return at if text.startswith(line, at + len(run)) else text.find(run + line, at)


def _start_of_run(lines: Sequence[bytes], last: int, text: bytes) -> int:
    """Return the first index of the longest run that ends at ``last`` and occurs in ``text``.

    The run may overlap the end of the previous run.
    """
    first = last
    while first > max(last - _MAX_LINES_BACK, 0) and b"".join(lines[first - 1 : last + 1]) in text:
        first -= 1
    return first


def spread[Label](labels: Mapping[int, Label], lines: Sequence[bytes]) -> list[Label]:
    """Return a label for every line, given the labels of some lines. A line without one gets the label of its block.

    ``labels`` maps line indexes to labels. It must be in ascending order, and must not be empty.

    >>> spread({0: "Ana", 4: "Ben"}, [b"a {", b"}", b"", b"{", b"b", b"}"])
    ['Ana', 'Ana', 'Ana', 'Ben', 'Ben', 'Ben']
    """
    known = list(labels)
    by_line: list[Label] = []
    for above, below in pairwise(known):
        by_line += [labels[above]] * (_start_of_block(lines, above, below) - len(by_line))
    return by_line + [labels[known[-1]]] * (len(lines) - len(by_line))


def _start_of_block(lines: Sequence[bytes], above: int, below: int) -> int:
    """Return the index at which the block of line ``below`` starts, given that line ``above`` is in another block."""
    blanks = [index for index in range(above + 1, below) if not lines[index].strip()]
    if not blanks:
        start = below
        while start - 1 > above and lines[start - 1].strip() in _OPENINGS:
            start -= 1
        return start
    start = blanks[-1] + 1
    # If the lines start with a blank one, as when functions are appended to a file, each block includes the blank lines
    # above it.
    if not lines[0].strip():
        while start - 1 in blanks:
            start -= 1
    return start
