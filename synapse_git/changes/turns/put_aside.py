"""Keep the original writer of a change that Git removes and later brings back.

Say Ana adds a line, and somebody runs `git stash` and `git stash pop`. A plain replay of the file's recorded changes
would credit the line to Git, which added it last. `PutAside` gives the line back to Ana. This module does no I/O.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writers


class _LineChange(NamedTuple):
    text: bytes
    is_added: bool


class PutAside:
    """The writers of the changes that Git has removed so far, during one replay of a file's history."""

    def __init__(self) -> None:
        self._writers = defaultdict[_LineChange, list[Writers]](list)

    def follow(self, before: Sequence[Line], after: Sequence[Line]) -> list[Line]:
        """Process a step in which Git turned the lines ``before`` into ``after``.

        Remember the writers of the changes that disappeared. Return ``after``, with the original writers on the changes
        that came back.
        """
        for change, writers in (_changes(before) - _changes(after)).elements():
            self._writers[change].append(writers)
        lines = [*map(self._with_writer, after)]
        return [line for line in lines if not (line.added_by and _is_git(line.removed_by))]

    def _with_writer(self, line: Line) -> Line:
        is_added = not line.removed_by
        original_writers = self._writers.get(_LineChange(line.text, is_added))
        if not original_writers or not _is_git(line.removed_by or line.added_by):
            return line
        if is_added:
            return line._replace(added_by=original_writers.pop(0))
        return line._replace(removed_by=original_writers.pop(0))


def _changes(lines: Sequence[Line]) -> Counter[tuple[_LineChange, Writers]]:
    """Count the lines that anybody but Git has added or removed, by change and writers."""
    changes = Counter[tuple[_LineChange, Writers]]()
    for line in lines:
        writers = line.removed_by or line.added_by
        if writers and not _is_git(writers):
            changes[_LineChange(line.text, not line.removed_by), writers] += 1
    return changes


def _is_git(writers: Writers) -> bool:
    return bool(writers) and all(writer.how == "git" for writer in writers)
