"""Tell whether an undo or a redo would take certain writers' uncommitted changes out of a file."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping

from synapse_git.changes.uncommitted.checkout_work import Blob, FileWork, Work
from synapse_git.history.lines import import_owners, line_matching, line_owners
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writer

Targets = Mapping[str, Blob | None]
"""What each file would become. None stands for HEAD's version."""

CheckTargets = Callable[[Work, Targets], None]
"""Sees the planned writes, and stops them by raising."""


def loses_changes(file: FileWork, target: Blob | None, writers: set[Writer]) -> bool:
    """Would ``target`` lack a line that ``writers`` have added, or have one that they have removed?"""
    lines = file.owned.lines
    if lines is None or target is None or not target.mode:
        return bool(writers & file.owners)
    lines = list(import_owners.reorder_through(lines, line_matching.split(target.content or b"")))
    before = Counter(map(fingerprint, line_owners.current(lines)))
    after = Counter(map(fingerprint, line_matching.split(target.content or b"")))
    gone, back = before - after, after - before
    gone.subtract(_touched_up_by_others(lines, after, writers))
    added, removed = set(), set()
    for line in lines:
        if not is_significant(line.text):
            continue
        text = fingerprint(line.text)
        if writers & line.removed_by:
            removed.add(text)
        elif line.removed_by:
            back[text] -= 1  # an equal line of another writer explains the difference
        elif writers & line.added_by:
            added.add(text)
        elif line.added_by:
            gone[text] -= 1
    return not (added.isdisjoint(gone.elements()) and removed.isdisjoint(back.elements()))


def _touched_up_by_others(lines: Iterable[Line], remaining: Collection[bytes], writers: set[Writer]) -> Iterator[bytes]:
    """The lines that only go back to their text from before somebody else's rename or reformatting."""
    for line in lines:
        touch_up = line.touch_up
        if touch_up is None or writers & touch_up.by:
            continue
        if all(fingerprint(text) in remaining for text in touch_up.before):
            yield from map(fingerprint, touch_up.after)
