"""Compare lines: which changed, and which are the same line reformatted or edited. Pure."""

from __future__ import annotations

import io
import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate, pairwise
from typing import NamedTuple

from synapse_git.history.lines import diff_window

_LAYOUT = b" \t\r\n\f\v,;"
_QUOTES = bytes.maketrans(b"'", b'"')
# Formatters also add and drop these when they wrap a line.
_WRAPPING = b"()\\"
_WORD = re.compile(rb"[0-9A-Za-z\x00\x80-\xff]")
# An apostrophe in a word begins no string, but a prefix such as Python's `f` or `rb` does.
_STRING = re.compile(rb"""(?<!\w)[bBfFrRuU]{0,2}(?:"((?:\\.|[^"\\\n])*)"|'((?:\\.|[^'\\\n])*)'|`([^`\n]*)`)""")
_FIRST_WORD = re.compile(rb"[0-9A-Za-z_\x80-\xff]+")

DECLARATIONS = frozenset({b"var", b"let", b"const", b"val"})


_SIMILAR = 0.6
# The share of their letter pairs that a line and an edit of it have in common, at least.
_EDITED = 0.4
_COMPARED_BYTES = 200
# Bounds on the quadratic steps, for one hunk.
_MAX_COMPARISONS = 2000
_MAX_ALIGNED_PAIRS = 10_000
_MAX_SEARCHED_BYTES = 100_000_000


class Hunk(NamedTuple):
    """Lines ``start`` to ``end`` of the old text are replaced by ``new``."""

    start: int
    end: int
    new: list[bytes]


def split(content: bytes) -> list[bytes]:
    """The lines with their ends. As in Git, only a line feed ends one."""
    return io.BytesIO(content).readlines()


def without_end(line: bytes) -> bytes:
    return line.removesuffix(b"\n").removesuffix(b"\r")


def with_ends(lines: Sequence[bytes]) -> list[bytes]:
    """A line that was the last one gets a line end, like those of the others, if another follows it now."""
    if all(line.endswith(b"\n") for line in lines[:-1]):
        return list(lines)
    end = b"\r\n" if any(line.endswith(b"\r\n") for line in lines) else b"\n"
    return [*(line if line.endswith(b"\n") else line + end for line in lines[:-1]), *lines[-1:]]


def fingerprint(line: bytes) -> bytes:
    """The line without what a formatter changes."""
    return line.translate(_QUOTES, _LAYOUT)


def strings(text: bytes) -> tuple[bytes, ...]:
    """The contents of the string literals that begin and end on one line. Layout counts inside of them."""
    contents = map(b"".join, _STRING.findall(text))
    return tuple(content.translate(_QUOTES, b"\\") for content in contents if content)


def canonical(line: bytes) -> tuple[bytes, ...]:
    """Equal for two lines that differ only in layout outside of strings."""
    return fingerprint(line), *strings(line)


def indentation(line: bytes) -> bytes:
    return line[: len(line) - len(line.lstrip(b" \t"))]


def opens_list(line: bytes) -> bool:
    """Does the line end with the bracket of a call or a list, whose items follow?"""
    return line.rstrip().endswith((b"(", b"["))


def unwrapped(text: bytes) -> bytes:
    """The same, also without what a formatter adds when it wraps a line."""
    return fingerprint(text).translate(None, _WRAPPING)


def is_significant(line: bytes) -> bool:
    """Blank lines and lone brackets are nobody's work."""
    return bool(_WORD.search(line))


def hunks(old: Sequence[bytes], new: Sequence[bytes]) -> list[Hunk]:
    """What turns ``old`` into ``new``, by Git's patience diff."""
    if not old or not new:
        return [Hunk(0, len(old), list(new))] if old or new else []
    from synapse_git.base.libgit2 import pygit2  # slow to load, and most commands only read the history

    option = pygit2.enums.DiffOption
    flags = option.FORCE_TEXT | option.PATIENCE | option.INDENT_HEURISTIC
    old, new, offset = diff_window.around_change(old, new)
    texts = b"".join(old), b"".join(new)  # the patch points into them
    found = []
    for hunk in pygit2.Patch.create_from(*texts, context_lines=0, flag=flags).hunks:
        start = offset + hunk.old_start - bool(hunk.old_lines)
        first = hunk.new_start - bool(hunk.new_lines)
        found.append(Hunk(start, start + hunk.old_lines, list(new[first : first + hunk.new_lines])))
    return found


def equivalent_hunks(hunk: Hunk, old: Sequence[bytes], low: int, high: int) -> Iterator[Hunk]:
    """The same insertion or deletion at each place between ``low`` and ``high`` that gives the same text."""
    yield hunk
    if hunk.new and hunk.start < hunk.end:
        return
    start, end, new = hunk
    while start > low and old[start - 1] == (new[-1] if new else old[end - 1]):
        start, end, new = start - 1, end - 1, new and [new[-1], *new[:-1]]
        yield Hunk(start, end, new)
    start, end, new = hunk
    while end < high and old[end] == (new[0] if new else old[start]):
        start, end, new = start + 1, end + 1, new and [*new[1:], new[0]]
        yield Hunk(start, end, new)


def equal_pairs(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[int, int]]:
    """The indexes of lines that are in both, in order."""
    return _pairs_in(_equal_runs(old, new))


def _pairs_in(runs: Iterable[tuple[int, int, int]]) -> Iterator[tuple[int, int]]:
    for at_old, at_new, length in runs:
        for step in range(length):
            yield at_old + step, at_new + step


def _equal_runs(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[int, int, int]]:
    """For each run of lines that are in both: its start in ``old`` and in ``new``, and its length."""
    at_old = at_new = 0
    ended = [[line if line.endswith(b"\n") else line + b"\0\n" for line in side] for side in (old, new)]
    for hunk in (*hunks(*ended), Hunk(len(old), len(old), [])):
        yield at_old, at_new, hunk.start - at_old
        at_new += hunk.start - at_old + len(hunk.new)
        at_old = hunk.end


def reindenting_hunks(old: Sequence[bytes], new: Sequence[bytes]) -> list[Hunk] | None:
    """What turns ``old`` into ``new`` if that indents more lines anew than it edits or removes; else None.

    A plain diff takes the `end` of an inner block for that of the outer one, which has its indentation now.
    """
    runs = list(_equal_runs([line.lstrip(b" \t") for line in old], [line.lstrip(b" \t") for line in new]))
    if all(old[at_old : at_old + length] == new[at_new : at_new + length] for at_old, at_new, length in runs):
        return None  # the usual edit, which needs no pass over each pair
    pairs = list(_pairs_in(runs))
    unchanged = [(at_old, at_new) for at_old, at_new in pairs if old[at_old] == new[at_new]]
    reindented, removed = len(pairs) - len(unchanged), len(old) - len(pairs)
    if reindented <= removed:
        return None
    found = []
    for (old_above, new_above), (old_end, new_end) in pairwise([(-1, -1), *unchanged, (len(old), len(new))]):
        if old_above + 1 < old_end or new_above + 1 < new_end:
            found.append(Hunk(old_above + 1, old_end, list(new[new_above + 1 : new_end])))
    return found


def rewrapped(old: Sequence[bytes], new: Sequence[bytes]) -> dict[int, list[int]]:
    """For each new line that consists only of old lines or their pieces, the indexes of those."""
    old_texts = [unwrapped(line) for line in old]
    new_texts = [unwrapped(line) for line in new]
    joined = b"".join(new_texts)
    if len(old) * len(joined) > _MAX_SEARCHED_BYTES:
        return {}
    ends = list(accumulate(map(len, new_texts)))
    covered = bytearray(len(joined))
    spans: dict[int, range] = {}
    at = 0
    for index, text in enumerate(old_texts):
        start = joined.find(text, at) if text else -1
        if start >= 0:
            at = start + len(text)
            covered[start:at] = b"\1" * len(text)
            spans[index] = range(bisect_right(ends, start), bisect_right(ends, at - 1) + 1)
    whole = [0 not in covered[end - len(text) : end] for text, end in zip(new_texts, ends, strict=True)]
    found: dict[int, list[int]] = {}
    for index, span in spans.items():
        if all(whole[line] for line in span):
            for line in span:
                found.setdefault(line, []).append(index)
    return found


def merges(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[int, list[int]]]:
    """Each new line that merges several old ones: its index and theirs.

    It has exactly their words, and all of them start with the same word.
    """
    if len(old) * len(new) > _MAX_ALIGNED_PAIRS:
        return
    free = {index: words for index, line in enumerate(old) if (words := _FIRST_WORD.findall(line))}
    for index, words in enumerate(map(_FIRST_WORD.findall, new)):
        whole = set(words)
        parts = [at for at, part in free.items() if part[:1] == words[:1] and whole.issuperset(part)]
        if len(parts) > 1 and whole == {word for at in parts for word in free[at]}:
            yield index, parts
            free = {at: part for at, part in free.items() if at not in parts}


def similar_pairs(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[int, int]]:
    """The indexes of old lines and of the new lines that are edits of them, each line at most once."""
    from difflib import SequenceMatcher  # slow to load, and most commands only read the history

    free = [index for index, line in enumerate(new) if is_significant(line)]
    window = max(1, _MAX_COMPARISONS // max(1, len(old)))
    matcher = SequenceMatcher(None, b"", b"", autojunk=False)
    for index, line in enumerate(old):
        if not free:
            return
        if not is_significant(line):
            continue
        matcher.set_seq2(fingerprint(line)[:_COMPARED_BYTES])
        for candidate in free[:window]:
            matcher.set_seq1(fingerprint(new[candidate])[:_COMPARED_BYTES])
            if matcher.quick_ratio() >= _SIMILAR and matcher.ratio() >= _SIMILAR:
                free.remove(candidate)
                yield index, candidate
                break


def edited_pairs(old: Sequence[bytes], new: Sequence[bytes]) -> list[tuple[int, int]]:
    """The indexes of old lines and of the new lines that have taken their places, both ascending."""
    if not old or not new:
        return []
    same = equal_pairs([*map(fingerprint, old)], [*map(fingerprint, new)])
    pairs = []
    for (old_above, new_above), (old_end, new_end) in pairwise([(-1, -1), *same, (len(old), len(new))]):
        between = _aligned(old[old_above + 1 : old_end], new[new_above + 1 : new_end])
        pairs += [(old_above + 1 + at_old, new_above + 1 + at_new) for at_old, at_new in between]
        pairs.append((old_end, new_end))
    return pairs[:-1]


def _aligned(old: Sequence[bytes], new: Sequence[bytes]) -> list[tuple[int, int]]:
    """The ascending pairs with the highest total likeness.

    Unless all lines pair up, an edit keeps the first word or the shape: `result = f(x)` is no edit of `return f(x)`.
    """
    old_letters, new_letters = [*map(_letter_pairs, old)], [*map(_letter_pairs, new)]
    in_step = [(index, index) for index in range(len(old))]
    renamed = [*map(_is_renamed, old, new)] if len(old) == len(new) else []
    if renamed and all(renamed):
        return in_step
    is_in_step = bool(renamed) and all(renamed[at] or _likeness(old_letters[at], new_letters[at]) for at, _ in in_step)
    if len(old) * len(new) > _MAX_ALIGNED_PAIRS:
        return in_step if is_in_step else []
    new_words = [*map(_first_word, new)]
    old_skeletons, new_skeletons = [*map(_skeleton, old)], [*map(_skeleton, new)]
    # For each number of new lines: the best total, and its pairs.
    best: list[tuple[float, tuple[tuple[int, int], ...]]] = [(0.0, ())] * (len(new) + 1)
    for at_old, word in enumerate(map(_first_word, old)):
        row = best[:1]
        for at_new, (total, pairs) in enumerate(best[:-1]):
            choices = [row[-1], best[at_new + 1]]
            is_alike = old_skeletons[at_old] == new_skeletons[at_new] and _is_renamed(old[at_old], new[at_new])
            may_pair = is_alike or word == new_words[at_new] or (is_in_step and at_old == at_new)
            at_least = _EDITED / 2 if is_alike else 0.0
            if may_pair and (likeness := _likeness(old_letters[at_old], new_letters[at_new]) or at_least):
                choices.append((total + likeness, (*pairs, (at_old, at_new))))
            row.append(max(choices, key=lambda choice: choice[0]))
        best = row
    return list(best[-1][1])


def _is_renamed(old: bytes, new: bytes) -> bool:
    """Is it the same code with other names? By their letters, short lines such as `f(x)` and `g(x)` are not alike."""
    if _skeleton(old) != _skeleton(new):
        return False
    word_pairs = zip(_FIRST_WORD.findall(old), _FIRST_WORD.findall(new), strict=True)
    return any(before == after or DECLARATIONS.issuperset((before, after)) for before, after in word_pairs)


def _skeleton(line: bytes) -> bytes:
    return _FIRST_WORD.sub(b"w", line).strip()


def _letter_pairs(line: bytes) -> set[tuple[int, int]]:
    return set(pairwise(fingerprint(line)[:_COMPARED_BYTES].lower()))


def _likeness(old: set[tuple[int, int]], new: set[tuple[int, int]]) -> float:
    """The Dice coefficient, or 0 if it is too low for an edit."""
    likeness = 2 * len(old & new) / (len(old) + len(new) or 1)
    return likeness if likeness >= _EDITED else 0.0


def _first_word(line: bytes) -> bytes:
    word = _FIRST_WORD.search(line)
    first = word[0].lower() if word else b""
    return b"var" if first in DECLARATIONS else first
