"""Tell a touch-up of a line from a rewrite. Pure.

A touch-up changes only layout outside of strings, the keyword of a declaration, or a name that is being renamed.
A rename replaces one name in several places. In one place alone, as `min` by `max`, that is a rewrite.
"""

from __future__ import annotations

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
from synapse_git.history.lines.writers import Writers

# These are compiled at their first use. Most commands load this module only to decode a `TouchUp`.
_OF_A_WORD = rb"[\w$\x80-\xff]"
# Constants, operators and control flow. Like another number, another one of these changes the behaviour.
_RESERVED = (
    rb"[Tt]rue|[Ff]alse|null|None|nil|undefined|and|or|not|xor|AND|OR|NOT|in|is|if|unless|elif|else|for|while|until|"
    rb"break|continue|return|yield|raise|throw|await"
)
_NAME = rb"(?<!%b)(?!(?:%b)\b)[A-Za-z_$][\w$]*(?!%b)" % (_OF_A_WORD, _RESERVED, _OF_A_WORD)
# Among how many lines of the same shape the new text of a line is looked for.
_MAX_CANDIDATES = 50


class Swap(NamedTuple):
    old: bytes
    new: bytes


IsRename = Callable[[Swap], bool]
"""Has the writer made this swap in more than one place?"""
JudgeSwap = Callable[[Swap, bool], bool]
"""The same question to somebody who knows the other changes, with whether this change has the swap more than once."""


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

    @property
    def indents(self) -> bool:
        """Has it changed the depth of the first line?"""
        return indentation(self.before[0]) != indentation(self.after[0])

    @property
    def wraps(self) -> bool:
        return len(self.after) > len(self.before)

    def swaps(self) -> list[Swap]:
        """Empty if only the layout has changed."""
        return _swaps(b" ".join(self.before), b" ".join(self.after))

    def renames(self) -> list[Swap]:
        """Its swaps without those of a keyword."""
        return [swap for swap in self.swaps() if not is_keyword_swap(swap)]


def names_in(text: bytes) -> set[bytes]:
    return {*re.findall(_NAME, text)}


def touch_up_key(line: bytes) -> tuple[bytes, ...]:
    """What no touch-up of a single line changes."""
    return canonical(_masked(line))


def is_shape_in(line: bytes, texts: Iterable[bytes]) -> bool:
    """Do ``texts`` have ``line`` in one piece, apart from names and layout?"""
    return fingerprint(_masked(line)) in fingerprint(_masked(b" ".join(texts)))


def swaps(old: bytes, new: bytes) -> list[Swap] | None:
    """The names that differ, each pair once; None if anything else does but the layout."""
    return _swaps(old, new) if touch_up_key(old) == touch_up_key(new) else None


def is_touch_up(old: bytes, new: bytes, is_rename: IsRename) -> bool:
    return touch_up_key(old) == touch_up_key(new) and _are_renames(_swaps(old, new), is_rename)


def is_keyword_swap(swap: Swap) -> bool:
    return DECLARATIONS.issuperset(swap)


def repeated_swaps(changes: Iterable[tuple[bytes, bytes]]) -> set[Swap]:
    """The swaps that these old and new lines have in more than one place."""
    counts = Counter[Swap]()
    for old, new in changes:
        if touch_up_key(old) == touch_up_key(new):
            counts.update(_every_swap(old, new))
    return {swap for swap, count in counts.items() if count > 1}


def is_made_in(swap: Swap, before: bytes, after: bytes) -> bool:
    """Has a change of a whole file put the new name in the place of the old one?"""
    if swap.old not in before or swap.new not in after:
        return False
    old_lines, new_lines = set(before.splitlines()), set(after.splitlines())
    gained = [line for line in new_lines - old_lines if swap.new in line]
    lost = [line for line in old_lines - new_lines if swap.old in line]
    by_shape = defaultdict[tuple[bytes, ...], list[bytes]](list)
    for line in gained:
        by_shape[touch_up_key(line)].append(line)
    return any(swap in _swaps(old, new) for old in lost for new in by_shape[touch_up_key(old)][:_MAX_CANDIDATES])


def repeated_on(text: bytes, touch_up: TouchUp) -> bytes:
    """``text`` with the new names and the new indentation that ``touch_up`` has given to a line in its place."""
    names = {swap.old: swap.new for swap in touch_up.renames()}
    text = re.sub(_NAME, lambda name: names.get(name[0], name[0]), text)
    before, after = indentation(touch_up.before[0]), indentation(touch_up.after[0])
    if text.strip() and text.startswith(before):
        return after + text.removeprefix(before)
    return text


def pairs(old: Sequence[bytes], new: Sequence[bytes], is_rename: IsRename) -> list[tuple[int, int]]:
    """The indexes of old lines and of the new lines that are touch-ups of them, each line at most once."""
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
    """``old`` with the names that ``new`` has, if ``new`` is a rename that was also wrapped differently."""
    before, after = b" ".join(old), b" ".join(new)
    if len(old) == len(new) or unwrapped(_masked(before)) != unwrapped(_masked(after)):
        return None
    if strings(_masked(before)) != strings(_masked(after)) or not _are_renames(_swaps(before, after), is_rename):
        return None
    names = iter(re.findall(_NAME, after))
    return [re.sub(_NAME, lambda name: next(names, name[0]), line) for line in old]


def _masked(text: bytes) -> bytes:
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
