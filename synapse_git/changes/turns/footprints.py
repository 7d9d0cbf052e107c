"""Estimate how much of a change is present in another version of its file, by counting lines.

This shows, for example, whether an undo removed all of a change or only some of its hunks. This module does no I/O.
"""

from collections import Counter

from synapse_git.changes.uncommitted.checkout_work import Blob
from synapse_git.history.lines import line_matching


class Footprint:
    """The lines that each hunk of the change from ``old`` to ``new`` adds and removes.

    ``size`` is the number of hunks. Lines without a word, such as blank lines and lone brackets, are ignored.
    """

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
        """Count the hunks that are applied in ``version``. In doubt, a hunk counts as applied."""
        present = Counter(_lines(version))
        count = 0
        for added, removed in self._hunks:
            if added:
                count += any(present[line] > self._in_old[line] for line in added)
            elif removed:
                count += any(present[line] < self._in_old[line] for line in removed)
            else:  # the hunk only moves lines, which counting cannot detect
                count += 1
        return count


def _lines(blob: Blob) -> list[bytes]:
    """Return the lines that contain a word, all with the same line ending."""
    lines = filter(line_matching.is_significant, line_matching.split(blob.content or b""))
    return [line_matching.without_end(line) + b"\n" for line in lines]
