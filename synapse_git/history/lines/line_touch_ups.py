"""Decide whether a change of a line is only a touch-up, or a rewrite.

Say Ana has written `load(path)` and not committed it. If Ben indents the line, or renames `load` to `read` everywhere,
it stays her line. That is a "touch-up": it changes only the layout outside of strings, the keyword of a declaration
(`var` to `const`), or a name that is being renamed. Start reading at `is_touch_up`.

A "swap" is the replacement of one name by another. It is a rename if the writer makes it in several places. A swap in
only one place, such as `min` to `max`, is a rewrite. The "shape" of a line is what remains without its names and
layout, so `load(path)` and `read( url )` have the same shape. This module does no I/O.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import NamedTuple

import msgspec

from synapse_git.history.lines.line_matching import (
    DECLARATIONS,
    canonical,
    fingerprint,
    indentation,
    strings,
    unwrapped,
)
from synapse_git.history.lines.writers import Writer, Writers

# These patterns are compiled at their first use, since most commands load this module only to decode a `TouchUp`.
_WORD_CHARACTER = rb"[\w$\x80-\xff]"
# Constants, operators and control flow do not count as names. Changing `and` to `or` changes the behaviour, just as
# changing a number does.
_RESERVED = (
    rb"[Tt]rue|[Ff]alse|null|None|nil|undefined|and|or|not|xor|AND|OR|NOT|in|is|if|unless|elif|else|for|while|until|"
    rb"break|continue|return|yield|raise|throw|await"
)
# A whole identifier that is not reserved: `total` and `x` in `return total + x`.
_NAME = rb"(?<!%b)(?!(?:%b)\b)[A-Za-z_$][\w$]*(?!%b)" % (_WORD_CHARACTER, _RESERVED, _WORD_CHARACTER)
# How many lines of the same shape are searched for the new version of a line.
_MAX_CANDIDATES = 50


class Swap(NamedTuple):
    old: bytes
    new: bytes


IsRename = Callable[[Swap], bool]
"""Returns true if the writer has made this swap in more than one place."""
JudgeSwap = Callable[[Swap, bool], bool]
"""Like `IsRename`, but judges by other changes too. The flag says whether the current change repeats the swap."""


class TouchUp(msgspec.Struct, frozen=True, omit_defaults=True):
    """A record that the writers ``by`` have turned the lines ``before`` into ``after``.

    It is stored with the first line of ``after``. A line stores only its latest touch-up, which contains the older
    ones. Say Ben renames `a` to `b` in Ana's `f(a)`, and Cy then indents the line. The line has Cy's touch-up, whose
    ``earlier`` is a tuple of Ben's. The ``earlier`` of Ben's is ``(None,)``.

    Attributes:
        earlier: for each line of ``before``, the touch-up that the line already had.
        committed: the other changes of ``by`` are committed, so there is nothing to undo any more.
    """

    by: Writers
    before: tuple[bytes, ...]
    after: tuple[bytes, ...]
    earlier: tuple[TouchUp | None, ...]
    committed: bool = False

    def with_earlier(self) -> Iterator[TouchUp]:
        """Yield this touch-up, and then all earlier touch-ups of the same lines."""
        yield self
        for touch_up in filter(None, self.earlier):
            yield from touch_up.with_earlier()

    def relabelled(self, relabel: Callable[[Writer], Writer]) -> TouchUp:
        """Return a copy with ``relabel`` applied to the writers of this touch-up and of all earlier ones."""
        earlier = tuple(touch_up and touch_up.relabelled(relabel) for touch_up in self.earlier)
        return msgspec.structs.replace(self, by=frozenset(map(relabel, self.by)), earlier=earlier)

    @property
    def indents(self) -> bool:
        """Return true if the touch-up has changed the indentation of the first line."""
        return indentation(self.before[0]) != indentation(self.after[0])

    @property
    def wraps(self) -> bool:
        return len(self.after) > len(self.before)

    def swaps(self) -> list[Swap]:
        """Return the names that the touch-up has replaced. The list is empty if only the layout has changed."""
        return _swaps(b" ".join(self.before), b" ".join(self.after))

    def renames(self) -> list[Swap]:
        """Return the swaps, except those of a declaration's keyword."""
        return [swap for swap in self.swaps() if not is_keyword_swap(swap)]


def names_in(text: bytes) -> set[bytes]:
    return {*re.findall(_NAME, text)}


def touch_up_key(line: bytes) -> tuple[bytes, ...]:
    """Return the line's shape, which stays the same under every touch-up of a single line."""
    # `canonical` ignores whitespace, commas and semicolons outside of strings, and the kind of quotes. So `f(a, 1)` and
    # `g( b,1 );` have the same shape, and `f(a, 2)` has another.
    return canonical(_masked(line))


def is_shape_in(line: bytes, texts: Iterable[bytes]) -> bool:
    """Return true if ``texts``, joined together, contain ``line`` in one piece, apart from names and layout."""
    return fingerprint(_masked(line)) in fingerprint(_masked(b" ".join(texts)))


def swaps(old: bytes, new: bytes) -> list[Swap] | None:
    """Return each distinct swap between two lines, or None if they differ in more than names and layout.

    >>> swaps(b"f(a, a)", b"f( b, b )")
    [Swap(old=b'a', new=b'b')]
    >>> swaps(b"f(a, 1)", b"f(a, 2)") is None
    True
    """
    return _swaps(old, new) if touch_up_key(old) == touch_up_key(new) else None


def is_touch_up(old: bytes, new: bytes, is_rename: IsRename) -> bool:
    """Return true if the lines differ only in layout, a declaration's keyword, or swaps that ``is_rename`` accepts.

    >>> is_touch_up(b"var x=1", b"const x = 1;", is_rename=lambda swap: False)
    True
    >>> is_touch_up(b"min(a, b)", b"max(a, b)", is_rename=lambda swap: False)
    False
    """
    return touch_up_key(old) == touch_up_key(new) and _are_renames(_swaps(old, new), is_rename)


def is_keyword_swap(swap: Swap) -> bool:
    return DECLARATIONS.issuperset(swap)


def repeated_swaps(changes: Iterable[tuple[bytes, bytes]]) -> set[Swap]:
    """Return the swaps that occur more than once in ``changes``, which are pairs of an old and a new line.

    >>> repeated_swaps([(b"load(a)", b"read(a)"), (b"load(b)", b"read(b)"), (b"min(a)", b"max(a)")])
    {Swap(old=b'load', new=b'read')}
    """
    counts = Counter[Swap]()
    for old, new in changes:
        if touch_up_key(old) == touch_up_key(new):
            counts.update(_every_swap(old, new))
    return {swap for swap, count in counts.items() if count > 1}


def is_made_in(swap: Swap, before: bytes, after: bytes) -> bool:
    """Return true if the change of a whole file from ``before`` to ``after`` makes this swap in some line."""
    if swap.old not in before or swap.new not in after:
        return False
    old_lines, new_lines = set(before.splitlines()), set(after.splitlines())
    gained = [line for line in new_lines - old_lines if swap.new in line]
    lost = [line for line in old_lines - new_lines if swap.old in line]
    by_shape = defaultdict[tuple[bytes, ...], list[bytes]](list)
    for line in gained:
        by_shape[touch_up_key(line)].append(line)
    return any(swap in _swaps(old, new) for old in lost for new in by_shape[touch_up_key(old)][:_MAX_CANDIDATES])


def repeated_on(text: bytes, touch_up: TouchUp, *, indents: bool) -> bytes:
    """Apply the renames of ``touch_up`` to another line, ``text``. With ``indents``, also its change of indentation.

    >>> repeated_on(b"f(a)", TouchUp(frozenset(), (b"f(a, 1)",), (b"  f(b, 1)",), (None,)), indents=True)
    b'  f(b)'
    """
    names = {swap.old: swap.new for swap in touch_up.renames()}
    text = re.sub(_NAME, lambda name: names.get(name[0], name[0]), text)
    before, after = indentation(touch_up.before[0]), indentation(touch_up.after[0])
    if indents and text.strip() and text.startswith(before):
        return after + text.removeprefix(before)
    return text


def pairs(old: Sequence[bytes], new: Sequence[bytes], is_rename: IsRename) -> list[tuple[int, int]]:
    """Pair old lines with the new lines that are touch-ups of them. Return their indexes, each line at most once.

    >>> pairs([b"f(a)", b"x = 1"], [b"x = 2", b"f(b)"], is_rename=lambda swap: True)
    [(0, 1)]
    """
    # For each shape, the indexes of its old lines and those of its new lines.
    by_shape = defaultdict[tuple[bytes, ...], tuple[list[int], list[int]]](lambda: ([], []))
    for side, lines in enumerate((old, new)):
        for index, line in enumerate(lines):
            by_shape[touch_up_key(line)][side].append(index)
    candidates: list[tuple[int, int]] = []
    for old_indexes, new_indexes in by_shape.values():
        if len(old_indexes) == len(new_indexes):
            candidates += zip(old_indexes, new_indexes, strict=True)
        else:
            candidates += _closest(old, new, old_indexes, new_indexes)
    return sorted(pair for pair in candidates if is_touch_up(old[pair[0]], new[pair[1]], is_rename))


def with_names_of(new: Sequence[bytes], old: Sequence[bytes], is_rename: IsRename) -> list[bytes] | None:
    """Return ``old`` with the names of ``new``, if ``new`` is a rename that was also wrapped differently. Else None.

    >>> with_names_of([b"f(", b"    b,", b")"], [b"f(a)"], is_rename=lambda swap: True)
    [b'f(b)']
    """
    before, after = b" ".join(old), b" ".join(new)
    # `unwrapped` ignores layout, and the parentheses and backslashes that a formatter adds when it wraps a line. It
    # also ignores spaces within strings, so the contents of the strings are compared separately.
    if len(old) == len(new) or unwrapped(_masked(before)) != unwrapped(_masked(after)):
        return None
    if strings(_masked(before)) != strings(_masked(after)) or not _are_renames(_swaps(before, after), is_rename):
        return None
    names = iter(re.findall(_NAME, after))
    return [re.sub(_NAME, lambda name: next(names, name[0]), line) for line in old]


def _masked(text: bytes) -> bytes:
    """Replace each name by a NUL byte."""
    return re.sub(_NAME, b"\0", text)


def _every_swap(old: bytes, new: bytes) -> list[Swap]:
    names = zip(re.findall(_NAME, old), re.findall(_NAME, new), strict=False)
    return [Swap(before, after) for before, after in names if before != after]


def _swaps(old: bytes, new: bytes) -> list[Swap]:
    return [*dict.fromkeys(_every_swap(old, new))]


def _are_renames(changed: Iterable[Swap], is_rename: IsRename) -> bool:
    return all(is_keyword_swap(swap) or is_rename(swap) for swap in changed)


def _closest(
    old: Sequence[bytes], new: Sequence[bytes], old_indexes: Sequence[int], new_indexes: Sequence[int]
) -> Iterator[tuple[int, int]]:
    """Pair the old and new lines of one shape, when there are more of them on one side than on the other.

    The pairs with the fewest swaps are chosen first.

    >>> list(_closest([b"load(path)"], [b"save(url)", b"read(path)"], old_indexes=[0], new_indexes=[0, 1]))
    [(0, 1)]
    """
    # The n-th old line is compared only with the new lines that are at most `slack` places from the n-th.
    slack = min(abs(len(old_indexes) - len(new_indexes)), _MAX_CANDIDATES)
    distances = (
        (len(_swaps(old[at_old], new[at_new])), at_old, at_new)
        for position, at_old in enumerate(old_indexes)
        for at_new in new_indexes[max(position - slack, 0) : position + slack + 1]
    )
    paired_old, paired_new = set[int](), set[int]()
    for _, at_old, at_new in sorted(distances):
        if at_old not in paired_old and at_new not in paired_new:
            paired_old.add(at_old)
            paired_new.add(at_new)
            yield at_old, at_new
