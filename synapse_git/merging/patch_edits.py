"""Find the edits of one patch in another, whatever their line numbers. Pure.

``git patch-id`` is too weak to delete a branch on: it ignores whitespace, and without context also the place.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

DIFF_OPTIONS = (
    *("--no-renames", "--no-ext-diff", "--no-textconv", "--no-color", "--full-index", "--unified=1"),
    *("--diff-algorithm=myers", "--submodule=short", "--ignore-submodules=none"),
)
"""With these, `git diff` and `git log --format=` print what `parse` reads."""

_MODES = (b"new file mode", b"deleted file mode", b"new mode")


class Edit(NamedTuple):
    """A run of changed lines, a new mode, or new binary content.

    ``file``: the patch's heading for it. ``before``, ``after``: the unchanged lines around it, if any.
    """

    file: bytes
    change: bytes
    before: bytes = b""
    after: bytes = b""

    def is_at_place_of(self, other: Edit) -> bool:
        """One neighbour may differ, as after a conflict between two additions. A blank one shows no place."""
        if (self.before, self.after) == (other.before, other.after):
            return True
        neighbours = ((self.before, other.before), (self.after, other.after))
        return any(ours == theirs and ours.strip() for ours, theirs in neighbours)


def parse(patches: bytes) -> list[Edit]:
    edits = []
    for section in (b"\n" + patches).split(b"\ndiff --")[1:]:
        header, *hunks = section.split(b"\n@@")
        file, *facts = header.split(b"\n")
        edits += [Edit(file, fact) for fact in facts if fact.startswith(_MODES)]
        if b"\nBinary files " in header:
            edits += [Edit(file, fact.partition(b"..")[2]) for fact in facts if fact.startswith(b"index ")]
        for hunk in hunks:
            edits += _of_hunk(file, hunk.rstrip(b"\n").split(b"\n")[1:])
    return edits


def _of_hunk(file: bytes, lines: Sequence[bytes]) -> Iterator[Edit]:
    runs = [list(run) for _, run in groupby(lines, key=_is_context)]
    for number, run in enumerate(runs):
        if not _is_context(run[0]):
            before = runs[number - 1][-1] if number else b""
            after = runs[number + 1][0] if number + 1 < len(runs) else b""
            yield Edit(file, b"\n".join(run), before, after)


def _is_context(line: bytes) -> bool:
    return line[:1] in (b" ", b"")


def contains(available: Iterable[Edit], wanted: Iterable[Edit]) -> bool:
    """Is each of ``wanted`` among ``available``? One edit there stands for only one here."""
    unused = defaultdict[tuple[bytes, bytes], list[Edit]](list)
    for edit in available:
        unused[edit.file, edit.change].append(edit)
    for edit in wanted:
        candidates = unused[edit.file, edit.change]
        match = next(filter(edit.is_at_place_of, candidates), None)
        if match is None:
            return False
        candidates.remove(match)
    return True
