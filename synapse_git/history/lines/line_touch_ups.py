"""Tell a touch-up of a line from a rewrite: it changes only layout, or puts one name or keyword for another. Pure."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

import msgspec

from synapse_git.history.lines.line_matching import DECLARATIONS, fingerprint, unwrapped
from synapse_git.history.lines.writers import Writers

# These are compiled at their first use. Most commands load this module only to decode a `TouchUp`.
_OF_A_WORD = rb"[\w$\x80-\xff]"
# Numbers and constants are values: another one is a change of behaviour.
_NAME = rb"(?<!%b)(?!(?:[Tt]rue|[Ff]alse|null|None|nil)\b)[A-Za-z_$][\w$]*(?!%b)" % (_OF_A_WORD, _OF_A_WORD)
_COMPOUND = rb"_|[a-z][A-Z]"
_CODE = rb"[(,;=@<]"
# Among how many lines of the same shape the new text of a line is looked for.
_MAX_CANDIDATES = 50


class Swap(NamedTuple):
    old: bytes
    new: bytes


class TouchUp(msgspec.Struct, frozen=True, omit_defaults=True):
    """``by`` has turned the lines ``before`` into ``after``. It is kept with the first line of ``after``.

    ``earlier``: the touch-up that each line of ``before`` had. ``committed``: the other changes of ``by`` are
    committed, so there is nothing to undo any more.
    """

    by: Writers
    before: tuple[bytes, ...]
    after: tuple[bytes, ...]
    earlier: tuple[TouchUp | None, ...]
    committed: bool = False

    def with_earlier(self) -> Iterator[TouchUp]:
        yield self
        for touch_up in filter(None, self.earlier):
            yield from touch_up.with_earlier()

    def swaps(self) -> list[Swap]:
        """Empty if only the layout has changed."""
        return _swaps(b" ".join(self.before), b" ".join(self.after))


def names_in(text: bytes) -> set[bytes]:
    return {*re.findall(_NAME, text)}


def shape(line: bytes) -> bytes:
    """What no touch-up of a single line changes."""
    return fingerprint(re.sub(_NAME, b"\0", line))


def swaps(old: bytes, new: bytes) -> list[Swap] | None:
    """The names that differ, each pair once; None if anything else does but the layout."""
    return _swaps(old, new) if shape(old) == shape(new) else None


def is_touch_up(old: bytes, new: bytes, repeated: Collection[Swap] = ()) -> bool:
    """``repeated``: the swaps that the same change makes in several lines."""
    return shape(old) == shape(new) and _are_renames(old, _swaps(old, new), repeated)


def is_keyword_swap(swap: Swap) -> bool:
    return DECLARATIONS.issuperset(swap)


def repeated_swaps(changes: Iterable[tuple[bytes, bytes]]) -> set[Swap]:
    """The swaps that more than one of these old and new lines have."""
    counts = Counter(swap for old, new in changes for swap in swaps(old, new) or ())
    return {swap for swap, count in counts.items() if count > 1}


def pairs(old: Sequence[bytes], new: Sequence[bytes], repeated: Collection[Swap] = ()) -> list[tuple[int, int]]:
    """The indexes of old lines and of the new lines that are touch-ups of them, each line at most once."""
    by_shape = defaultdict[bytes, tuple[list[int], list[int]]](lambda: ([], []))
    for side, lines in enumerate((old, new)):
        for index, line in enumerate(lines):
            by_shape[shape(line)][side].append(index)
    candidates: list[tuple[int, int]] = []
    for old_indexes, new_indexes in by_shape.values():
        if len(old_indexes) == len(new_indexes):
            candidates += zip(old_indexes, new_indexes, strict=True)
        else:
            candidates += _closest(old, new, old_indexes, new_indexes)
    return sorted(pair for pair in candidates if is_touch_up(old[pair[0]], new[pair[1]], repeated))


def with_names_of(new: Sequence[bytes], old: Sequence[bytes], repeated: Collection[Swap]) -> list[bytes] | None:
    """``old`` with the names that ``new`` has, if ``new`` is a rename that was also wrapped differently."""
    before, after = b" ".join(old), b" ".join(new)
    is_alike = unwrapped(shape(before)) == unwrapped(shape(after))
    if len(old) == len(new) or not is_alike or not _are_renames(before, _swaps(before, after), repeated):
        return None
    names = iter(re.findall(_NAME, after))
    return [re.sub(_NAME, lambda name: next(names, name[0]), line) for line in old]


def _swaps(old: bytes, new: bytes) -> list[Swap]:
    names = zip(re.findall(_NAME, old), re.findall(_NAME, new), strict=False)
    return [*dict.fromkeys(Swap(before, after) for before, after in names if before != after)]


def _are_renames(old: bytes, changed: Sequence[Swap], repeated: Collection[Swap]) -> bool:
    """One swap needs no evidence, unless it replaces the only word of a line of prose. Each further one does."""
    doubtful = [swap for swap in changed if not (swap in repeated or is_keyword_swap(swap))]
    if not re.fullmatch(_NAME, old.strip()):  # a name alone, as in requirements.txt, is an entry of a list
        doubtful = [swap for swap in doubtful if not all(re.search(_COMPOUND, name) for name in swap)]
    if len(doubtful) == 1:
        return len(re.findall(_NAME, old)) > 1 or bool(re.search(_CODE, old))
    return not doubtful


def _closest(
    old: Sequence[bytes], new: Sequence[bytes], old_indexes: Sequence[int], new_indexes: Sequence[int]
) -> Iterator[tuple[int, int]]:
    """Pair lines of one shape of which some were added or removed, those with the fewest swaps first."""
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
