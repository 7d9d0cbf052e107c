"""Compare two lists of lines: find what changed, and which new line is an old line reformatted or edited.

`hunks` is the plain diff. It says that `limit = 30` went and `limit = 25` came, but not that one is an edit of the
other. The history needs to know that, to keep track of who owns a line. So these functions pair old and new lines:

- `equal_pairs`: the line is unchanged.
- `rewrapped`: `f(a, b)` was wrapped over two lines, or such lines were joined.
- `merges`: `from m import a` and `from m import b` became `from m import a, b`.
- `edited_pairs` and `similar_pairs`: `limit = 30` became `limit = 25`. Only the first keeps the order of the lines.

"Layout" is what a formatter changes; see `fingerprint`. This module does no I/O.
"""

import io
import re
from bisect import bisect_right
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import accumulate, pairwise
from typing import NamedTuple
lazy from difflib import SequenceMatcher

lazy from synapse_git.base.libgit2 import pygit2
lazy from synapse_git.history.lines import diff_window

_LAYOUT = b" \t\r\n\f\v,;"
_QUOTES = bytes.maketrans(b"'", b'"')
# Formatters also add and drop these when they wrap a line.
_WRAPPING = b"()\\"
_WORD_CHARACTER = re.compile(rb"[0-9A-Za-z\x00\x80-\xff]")
# A string literal on one line. A quote directly after a word is an apostrophe, unless the word is a prefix such as
# Python's `f` or `rb`.
_STRING = re.compile(rb"""(?<!\w)[bBfFrRuU]{0,2}(?:"((?:\\.|[^"\\\n])*)"|'((?:\\.|[^'\\\n])*)'|`([^`\n]*)`)""")
_WORD = re.compile(rb"[0-9A-Za-z_\x80-\xff]+")

# The keywords that declare a variable. Replacing one with another leaves a line recognisable.
DECLARATIONS = frozenset({b"var", b"let", b"const", b"val"})


# The least `SequenceMatcher.ratio` at which `similar_pairs` takes one line for an edit of another.
_MIN_SIMILARITY = 0.6
# The least share of pairs of adjacent letters that a line and its edited version have in common, for `edited_pairs`.
_MIN_LIKENESS = 0.4
# Only this many bytes at the start of a line are compared for similarity.
_COMPARED_BYTES = 200
# Limits on the steps that take quadratic time, for one hunk.
_MAX_COMPARISONS = 2000
_MAX_ALIGNED_PAIRS = 10_000
_MAX_SEARCHED_BYTES = 100_000_000


class Hunk(NamedTuple):
    """A replacement of ``old[start:end]`` by the lines ``new``."""

    start: int
    end: int
    new: list[bytes]


def split(content: bytes) -> list[bytes]:
    """Split ``content`` into lines, keeping the line endings. As in Git, only a line feed ends a line."""
    return io.BytesIO(content).readlines()


def without_end(line: bytes) -> bytes:
    return line.removesuffix(b"\n").removesuffix(b"\r")


def with_ends(lines: Sequence[bytes]) -> list[bytes]:
    """Add a line ending to each line that lacks one, except the last. Use CRLF if any line does.

    A file's last line may have no ending, and needs one when other lines are put after it.
    """
    if all(line.endswith(b"\n") for line in lines[:-1]):
        return list(lines)
    end = b"\r\n" if any(line.endswith(b"\r\n") for line in lines) else b"\n"
    return [*(line if line.endswith(b"\n") else line + end for line in lines[:-1]), *lines[-1:]]


def fingerprint(line: bytes) -> bytes:
    """Return the line without what a formatter changes: whitespace, commas, semicolons and the kind of quotes.

    >>> fingerprint(b"  f('a', b);")
    b'f("a"b)'
    """
    return line.translate(_QUOTES, _LAYOUT)


def strings(text: bytes) -> tuple[bytes, ...]:
    """Return the contents of the single-line string literals in ``text``. Unlike a fingerprint, they keep spaces."""
    contents = map(b"".join, _STRING.findall(text))
    return tuple(content.translate(_QUOTES, b"\\") for content in contents if content)


def canonical(line: bytes) -> tuple[bytes, ...]:
    """Return a key that is equal for two lines if they differ only in layout outside of strings."""
    return fingerprint(line), *strings(line)


def indentation(line: bytes) -> bytes:
    return line[: len(line) - len(line.lstrip(b" \t"))]


def opens_list(line: bytes) -> bool:
    """Return true if the line ends with the opening bracket of a call or a list."""
    return line.rstrip().endswith((b"(", b"["))


def unwrapped(text: bytes) -> bytes:
    """Return the `fingerprint` without the parentheses and backslashes that a formatter adds when it wraps a line."""
    return fingerprint(text).translate(None, _WRAPPING)


def count_code(lines: Iterable[bytes]) -> Counter[bytes]:
    """Count the lines by their `fingerprint`. Blank lines and lone brackets are left out."""
    return Counter(map(fingerprint, filter(is_significant, lines)))


def is_significant(line: bytes) -> bool:
    """Return true if the line has a letter or digit. Blank lines and lone brackets count as nobody's change."""
    return bool(_WORD_CHARACTER.search(line))


def hunks(old: Sequence[bytes], new: Sequence[bytes]) -> list[Hunk]:
    r"""Return the hunks that turn ``old`` into ``new``, using Git's patience diff.

    >>> hunks([b"a\n", b"b\n"], [b"a\n", b"c\n"])
    [Hunk(start=1, end=2, new=[b'c\n'])]
    """
    if not old or not new:
        return [Hunk(0, len(old), list(new))] if old or new else []
    option = pygit2.enums.DiffOption
    flags = option.FORCE_TEXT | option.PATIENCE | option.INDENT_HEURISTIC
    old, new, offset = diff_window.around_change(old, new)
    # The patch points into these buffers, so a variable has to keep them alive.
    texts = b"".join(old), b"".join(new)
    result = []
    for hunk in pygit2.Patch.create_from(*texts, context_lines=0, flag=flags).hunks:
        # Git counts lines from 1. For an empty side of a hunk, it gives the number of the line above.
        start = offset + hunk.old_start - bool(hunk.old_lines)
        first = hunk.new_start - bool(hunk.new_lines)
        result.append(Hunk(start, start + hunk.old_lines, list(new[first : first + hunk.new_lines])))
    return result


def equivalent_hunks(hunk: Hunk, old: Sequence[bytes], low: int, high: int) -> Iterator[Hunk]:
    """Yield ``hunk``, then each shifted version of it between ``low`` and ``high`` that produces the same text.

    Only a pure insertion or deletion can be shifted.

    >>> list(equivalent_hunks(Hunk(2, 2, [b"b", b"}"]), [b"a", b"}"], 0, 2))
    [Hunk(start=2, end=2, new=[b'b', b'}']), Hunk(start=1, end=1, new=[b'}', b'b'])]
    """
    yield hunk
    if hunk.new and hunk.start < hunk.end:
        return
    # Shift up, and then down. For an insertion, `new` rotates with each step. For a deletion, it stays empty.
    start, end, new = hunk
    while start > low and old[start - 1] == (new[-1] if new else old[end - 1]):
        start, end, new = start - 1, end - 1, new and [new[-1], *new[:-1]]
        yield Hunk(start, end, new)
    start, end, new = hunk
    while end < high and old[end] == (new[0] if new else old[start]):
        start, end, new = start + 1, end + 1, new and [*new[1:], new[0]]
        yield Hunk(start, end, new)


def equal_pairs(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[int, int]]:
    """Yield the old and the new index of each line that a diff leaves unchanged, in order."""
    return _pairs_in(_equal_runs(old, new))


def _pairs_in(runs: Iterable[tuple[int, int, int]]) -> Iterator[tuple[int, int]]:
    for at_old, at_new, length in runs:
        for step in range(length):
            yield at_old + step, at_new + step


def _equal_runs(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[int, int, int]]:
    """Yield each run of unchanged lines, as its start in ``old``, its start in ``new``, and its length."""
    at_old = at_new = 0
    # Give a line without an ending a marked one. It then stays a line of its own when `hunks` joins the lines.
    ended = [[line if line.endswith(b"\n") else line + b"\0\n" for line in side] for side in (old, new)]
    for hunk in (*hunks(*ended), Hunk(len(old), len(old), [])):
        yield at_old, at_new, hunk.start - at_old
        at_new += hunk.start - at_old + len(hunk.new)
        at_old = hunk.end


def reindenting_hunks(old: Sequence[bytes], new: Sequence[bytes]) -> list[Hunk] | None:
    """Diff a change that mostly reindents lines. Return None unless it reindents more lines than it edits or removes.

    When nested blocks are indented by one more level, the `end` of the outer block gets the indentation that the inner
    `end` had. A plain diff takes the two for the same line. So this function matches lines without their indentation.
    """
    runs = list(_equal_runs([line.lstrip(b" \t") for line in old], [line.lstrip(b" \t") for line in new]))
    # Most edits reindent nothing. Comparing slices finds that out without a pass over each pair of lines.
    if all(old[at_old : at_old + length] == new[at_new : at_new + length] for at_old, at_new, length in runs):
        return None
    pairs = list(_pairs_in(runs))
    unchanged = [(at_old, at_new) for at_old, at_new in pairs if old[at_old] == new[at_new]]
    reindented, removed = len(pairs) - len(unchanged), len(old) - len(pairs)
    if reindented <= removed:
        return None
    return _hunks_around(unchanged, old, new)


def reformatting_hunks(old: Sequence[bytes], new: Sequence[bytes]) -> list[Hunk]:
    r"""Diff a change of layout. A line is unchanged only if it keeps its place among the reformatted lines.

    >>> reformatting_hunks([b"\n", b"f(a,b)\n"], [b"f(a, b)\n", b"\n"])
    [Hunk(start=0, end=2, new=[b'f(a, b)\n', b'\n'])]
    """
    unchanged = [(at_old, at_new) for at_old, at_new in _layout_pairs(old, new) if old[at_old] == new[at_new]]
    return _hunks_around(unchanged, old, new)


def _layout_pairs(old: Sequence[bytes], new: Sequence[bytes]) -> list[tuple[int, int]]:
    """Pair the lines that are equal apart from layout, in order.

    Significant lines are paired first, so that a blank line cannot keep two of them from being paired.
    """
    old_keys, new_keys = [*map(fingerprint, old)], [*map(fingerprint, new)]
    old_rows, new_rows = ([row for row, line in enumerate(side) if is_significant(line)] for side in (old, new))
    same = equal_pairs([old_keys[row] for row in old_rows], [new_keys[row] for row in new_rows])
    significant = [(old_rows[at_old], new_rows[at_new]) for at_old, at_new in same]
    return _with_gaps_paired(significant, old_keys, new_keys, equal_pairs)


def _with_gaps_paired(
    known: Sequence[tuple[int, int]],
    old: Sequence[bytes],
    new: Sequence[bytes],
    pair: Callable[[Sequence[bytes], Sequence[bytes]], Iterable[tuple[int, int]]],
) -> list[tuple[int, int]]:
    """Return the ``known`` pairs of indexes, and those that ``pair`` finds in each gap between them, in order."""
    pairs = []
    for (old_above, new_above), (old_end, new_end) in pairwise([(-1, -1), *known, (len(old), len(new))]):
        between = pair(old[old_above + 1 : old_end], new[new_above + 1 : new_end])
        pairs += [(old_above + 1 + at_old, new_above + 1 + at_new) for at_old, at_new in between]
        pairs.append((old_end, new_end))
    return pairs[:-1]


def _hunks_around(unchanged: Sequence[tuple[int, int]], old: Sequence[bytes], new: Sequence[bytes]) -> list[Hunk]:
    """Return the hunks from ``old`` to ``new``, given the old and the new index of each unchanged line, in order."""
    result = []
    for (old_above, new_above), (old_end, new_end) in pairwise([(-1, -1), *unchanged, (len(old), len(new))]):
        if old_above + 1 < old_end or new_above + 1 < new_end:
            result.append(Hunk(old_above + 1, old_end, list(new[new_above + 1 : new_end])))
    return result


def rewrapped(old: Sequence[bytes], new: Sequence[bytes]) -> dict[int, list[int]]:
    """Find lines that were only wrapped or joined. Map each such new line's index to the indexes of its old lines.

    A new line qualifies if it consists entirely of old lines, or of pieces of them.

    >>> rewrapped([b"f(a, b)"], [b"f(a,", b"  b)", b"g()"])
    {0: [0], 1: [0]}
    """
    old_texts = [unwrapped(line) for line in old]
    new_texts = [unwrapped(line) for line in new]
    joined = b"".join(new_texts)
    if len(old) * len(joined) > _MAX_SEARCHED_BYTES:
        return {}
    ends = list(accumulate(map(len, new_texts)))
    # Search for each old line, in order, in the concatenated new lines. `covered` marks the bytes that were matched,
    # and `spans` has the new lines over which each old line extends.
    covered = bytearray(len(joined))
    spans: dict[int, range] = {}
    at = 0
    for index, text in enumerate(old_texts):
        start = joined.find(text, at) if text else -1
        if start >= 0:
            at = start + len(text)
            covered[start:at] = b"\1" * len(text)
            spans[index] = range(bisect_right(ends, start), bisect_right(ends, at - 1) + 1)
    is_fully_covered = [0 not in covered[end - len(text) : end] for text, end in zip(new_texts, ends, strict=True)]
    sources: dict[int, list[int]] = {}
    for index, span in spans.items():
        if all(is_fully_covered[line] for line in span):
            for line in span:
                sources.setdefault(line, []).append(index)
    return sources


def merges(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[int, list[int]]]:
    """Yield the index of each new line that merges several old lines, with the indexes of those lines.

    The new line must have exactly the words of the old lines, and all the lines must start with the same word.

    >>> list(merges([b"from m import a", b"from m import b"], [b"from m import a, b"]))
    [(0, [0, 1])]
    """
    if len(old) * len(new) > _MAX_ALIGNED_PAIRS:
        return
    unused = {index: words for index, line in enumerate(old) if (words := _WORD.findall(line))}
    for index, words in enumerate(map(_WORD.findall, new)):
        new_words = set(words)
        parts = [at for at, part in unused.items() if part[:1] == words[:1] and new_words.issuperset(part)]
        if len(parts) > 1 and new_words == {*unused[at] for at in parts}:
            yield index, parts
            unused = {at: part for at, part in unused.items() if at not in parts}


def similar_pairs(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[int, int]]:
    """Yield the old and the new index of lines that are similar enough to be an edit, using each line at most once.

    Unlike in `edited_pairs`, the lines may have changed their order.
    """
    unpaired = [index for index, line in enumerate(new) if is_significant(line)]
    # To limit the work, compare each old line with at most `window` of the unpaired new lines.
    window = max(1, _MAX_COMPARISONS // max(1, len(old)))
    matcher = SequenceMatcher(None, b"", b"", autojunk=False)
    for index, line in enumerate(old):
        if not unpaired:
            return
        if not is_significant(line):
            continue
        matcher.set_seq2(fingerprint(line)[:_COMPARED_BYTES])
        for candidate in unpaired[:window]:
            matcher.set_seq1(fingerprint(new[candidate])[:_COMPARED_BYTES])
            if matcher.quick_ratio() >= _MIN_SIMILARITY and matcher.ratio() >= _MIN_SIMILARITY:
                unpaired.remove(candidate)
                yield index, candidate
                break


def edited_pairs(old: Sequence[bytes], new: Sequence[bytes]) -> list[tuple[int, int]]:
    """Pair old lines with the new lines that are versions of them. Both indexes ascend from pair to pair.

    >>> edited_pairs([b"limit = 30", b"run()"], [b"import os", b"limit = 25", b"run()"])
    [(0, 1), (1, 2)]
    """
    if not old or not new:
        return []
    # First pair the lines that are equal apart from layout. Then align the lines between each two such pairs.
    return _with_gaps_paired(_layout_pairs(old, new), old, new, _aligned)


def _aligned(old: Sequence[bytes], new: Sequence[bytes]) -> list[tuple[int, int]]:
    """Return the ascending pairs of old and new indexes that have the highest total likeness.

    A pair must have the same first word, or be the same code with other names:

    >>> _aligned([b"limit = 30", b"result = f(x)", b"f(x)"], [b"limit = 25", b"return f(x)", b"g(x)", b"stop()"])
    [(0, 0), (2, 2)]

    That is not required if both sides are equally long, and every old line resembles the new line at the same index:

    >>> _aligned([b"limit = 30", b"result = f(x)"], [b"limit = 25", b"return f(x)"])
    [(0, 0), (1, 1)]
    """
    old_letters, new_letters = [*map(_letter_pairs, old)], [*map(_letter_pairs, new)]
    same_index_pairs = [(index, index) for index in range(len(old))]
    renamed = [*map(_is_renamed, old, new, strict=True)] if len(old) == len(new) else []
    if renamed and all(renamed):
        return same_index_pairs
    all_match_by_index = bool(renamed) and all(
        renamed[at] or _likeness(old_letters[at], new_letters[at]) for at, _ in same_index_pairs
    )
    if len(old) * len(new) > _MAX_ALIGNED_PAIRS:
        return same_index_pairs if all_match_by_index else []
    new_words = [*map(_first_word, new)]
    old_skeletons, new_skeletons = [*map(_skeleton, old)], [*map(_skeleton, new)]
    # Dynamic programming, as for a longest common subsequence. `best[n]` has the highest total likeness, and its pairs,
    # for the old lines so far and the first n new lines. `next_best` is the same with one more old line.
    best: list[tuple[float, tuple[tuple[int, int], ...]]] = [(0.0, ())] * (len(new) + 1)
    for at_old, word in enumerate(map(_first_word, old)):
        next_best = best[:1]
        for at_new, (total, pairs) in enumerate(best[:-1]):
            # Leave the new line unpaired, or the old line. The third choice, below, is to pair the two.
            choices = [next_best[-1], best[at_new + 1]]
            is_renamed = old_skeletons[at_old] == new_skeletons[at_new] and _is_renamed(old[at_old], new[at_new])
            may_pair = is_renamed or word == new_words[at_new] or (all_match_by_index and at_old == at_new)
            # A renamed line is paired even if it shares too few letters, but it scores lower than any similar line.
            fallback_likeness = _MIN_LIKENESS / 2 if is_renamed else 0.0
            if may_pair and (likeness := _likeness(old_letters[at_old], new_letters[at_new]) or fallback_likeness):
                choices.append((total + likeness, (*pairs, (at_old, at_new))))
            next_best.append(max(choices, key=lambda choice: choice[0]))
        best = next_best
    return list(best[-1][1])


def _is_renamed(old: bytes, new: bytes) -> bool:
    """Return true if the lines differ only in some of their words, and keep a word or a declaration keyword.

    This finds short lines such as `f(x)` and `g(x)`, which have too few letters for `_likeness` to be reliable.
    """
    if _skeleton(old) != _skeleton(new):
        return False
    word_pairs = zip(_WORD.findall(old), _WORD.findall(new), strict=True)
    return any(before == after or DECLARATIONS.issuperset((before, after)) for before, after in word_pairs)


def _skeleton(line: bytes) -> bytes:
    """Return the line with each word replaced by ``w``, so that `f(x)` becomes `w(w)`."""
    return _WORD.sub(b"w", line).strip()


def _letter_pairs(line: bytes) -> set[tuple[int, int]]:
    return set(pairwise(fingerprint(line)[:_COMPARED_BYTES].lower()))


def _likeness(old: set[tuple[int, int]], new: set[tuple[int, int]]) -> float:
    """Return the share of letter pairs that two lines have in common, or 0 if that is too low for an edit.

    This is the Dice coefficient.
    """
    likeness = 2 * len(old & new) / (len(old) + len(new) or 1)
    return likeness if likeness >= _MIN_LIKENESS else 0.0


def _first_word(line: bytes) -> bytes:
    """Return the line's first word in lower case. All declaration keywords, such as ``let``, count as ``var``."""
    word = _WORD.search(line)
    first = word[0].lower() if word else b""
    return b"var" if first in DECLARATIONS else first
