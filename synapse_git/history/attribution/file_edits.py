"""What an edit tool says that it adds to one file and removes from it, and whether a change has that. Pure.

A tool writes a file in one piece. So a change that lacks a part of the edit is probably somebody else's.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from enum import StrEnum

import msgspec

from synapse_git.history.attribution import words
from synapse_git.history.lines.line_matching import Hunk


class EditAction(StrEnum):
    """What the tool does to the file. ``RECEIVES``: it moves another file here. The values are stored."""

    REPLACES = "replaces"
    OVERWRITES = "overwrites"
    DELETES = "deletes"
    RECEIVES = "receives"


class FileEdit(msgspec.Struct, frozen=True, omit_defaults=True):
    """``added``, ``removed``: the `words.hashed_with_marks` of those lines, without the context that the tool quotes.

    For ``OVERWRITES``, ``added`` is the whole new content.
    """

    action: EditAction = EditAction.REPLACES
    added: bytes = b""
    removed: bytes = b""

    def may_remove(self, hashes: bytes) -> bool:
        """Can the edit take this run of words out of the file?"""
        return self.action is not EditAction.REPLACES or hashes in self.removed

    def moves(self, hashes: bytes) -> bool:
        """Does the edit both remove and add this run of words?"""
        return bool(hashes) and hashes in self.removed and hashes in self.added


class EditInFile:
    """An edit, compared with changes of the file that has the lines ``old``."""

    def __init__(self, edit: FileEdit, old: Sequence[bytes]) -> None:
        self._old = old
        self._action = edit.action
        self._added = Counter(words.each_hash(edit.added))
        self._removed = Counter(words.each_hash(edit.removed))
        if edit.action in (EditAction.OVERWRITES, EditAction.DELETES):
            self._removed = _counted(old)

    @property
    def keeps_all_words(self) -> bool:
        """Does the edit only move or indent lines?"""
        return self._added == self._removed

    def is_whole_in(self, hunks: Sequence[Hunk]) -> bool:
        """Do ``hunks`` add all that the edit adds, and remove all that it removes?"""
        added, removed = self._sides(hunks)
        gained, gone = self._added - self._removed, self._removed - self._added
        if self._action is EditAction.RECEIVES:  # the removed lines were in the other file
            return not self._old and _is_within(gained, added)
        if self.keeps_all_words:
            return any(map(self._changes_only_layout, hunks)) or added == removed
        return _is_within(gained, added) and _is_within(gone, removed)

    def explains(self, hunk: Hunk) -> bool:
        """Is all that ``hunk`` changes a part of the edit?"""
        if self._action is EditAction.RECEIVES:
            return not self._old
        added, removed = self._sides([hunk])
        return _is_within(added - removed, self._added) and _is_within(removed - added, self._removed)

    def _changes_only_layout(self, hunk: Hunk) -> bool:
        added, removed = self._sides([hunk])
        return added == removed

    def _sides(self, hunks: Sequence[Hunk]) -> tuple[Counter[bytes], Counter[bytes]]:
        added = _counted(line for hunk in hunks for line in hunk.new)
        removed = _counted(line for hunk in hunks for line in self._old[hunk.start : hunk.end])
        return added, removed


def _is_within(part: Counter[bytes], whole: Counter[bytes]) -> bool:
    """As ``part <= whole``, which would also go through all of ``whole`` for each hunk."""
    return all(count <= whole[token] for token, count in part.items())


def _counted(lines: Iterable[bytes]) -> Counter[bytes]:
    return Counter(words.each_hash(words.hashed_with_marks(b"".join(lines))))
