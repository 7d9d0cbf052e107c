"""Tell how much of a change another version of its file has, by counting lines. Pure."""

from __future__ import annotations

from collections import Counter

from synapse_git.changes.uncommitted.checkout_work import Blob
from synapse_git.history.lines import line_matching


class Footprint:
    """The hunks from ``old`` to ``new``. ``size``: their number. Lines without a word do not count."""

    def __init__(self, old: Blob, new: Blob) -> None:
        old_lines, new_lines = _lines(old), _lines(new)
        self._in_old, in_new = Counter(old_lines), Counter(new_lines)
        self._hunks = []
        for hunk in line_matching.hunks(old_lines, new_lines):
            added = [line for line in hunk.new if in_new[line] > self._in_old[line]]
            removed = [line for line in old_lines[hunk.start : hunk.end] if in_new[line] < self._in_old[line]]
            self._hunks.append((added, removed))
        self.size = len(self._hunks)

    def count_in(self, version: Blob) -> int:
        """Count the hunks that are in effect in ``version``. In doubt, a hunk is."""
        present = Counter(_lines(version))
        count = 0
        for added, removed in self._hunks:
            if added:
                count += any(present[line] > self._in_old[line] for line in added)
            elif removed:
                count += any(present[line] < self._in_old[line] for line in removed)
            else:  # it only moves lines
                count += 1
        return count


def _lines(blob: Blob) -> list[bytes]:
    """The lines with a word, with uniform ends."""
    lines = filter(line_matching.is_significant, line_matching.split(blob.content or b""))
    return [line_matching.without_end(line) + b"\n" for line in lines]
