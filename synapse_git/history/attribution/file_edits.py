"""Compare what an agent's edit tool says that it will do to a file with the change that really happened.

A tool writes a file all at once. So a change that lacks part of the edit was probably made by somebody else.
This module does no I/O.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from enum import StrEnum

import msgspec

from synapse_git.history.attribution import words
from synapse_git.history.lines.line_matching import Hunk


class EditAction(StrEnum):
    """What the tool does to the file. ``RECEIVES`` means that it moves another file to this path.

    The values are stored in the edit history.
    """

    REPLACES = "replaces"
    OVERWRITES = "overwrites"
    DELETES = "deletes"
    RECEIVES = "receives"


class FileEdit(msgspec.Struct, frozen=True, omit_defaults=True):
    """One edit that a tool has announced for one file.

    Attributes:
        added: the added lines, as hashed by `words.hashed_with_marks`. For ``OVERWRITES``, the whole new content.
        removed: the removed lines, hashed likewise. Neither field includes the context lines that the tool quotes.
    """

    action: EditAction = EditAction.REPLACES
    added: bytes = b""
    removed: bytes = b""

    def may_remove(self, hashes: bytes) -> bool:
        """Return true if the edit can remove this sequence of hashed words from the file."""
        return self.action is not EditAction.REPLACES or hashes in self.removed

    def moves(self, hashes: bytes) -> bool:
        """Return true if the edit both removes and adds this sequence of hashed words."""
        return bool(hashes) and hashes in self.removed and hashes in self.added


class EditInFile:
    """An edit, prepared for comparison with hunks of the file whose previous lines are ``old``."""

    def __init__(self, edit: FileEdit, old: Sequence[bytes]) -> None:
        self._old = old
        self._action = edit.action
        self._added = Counter(words.each_hash(edit.added))
        self._removed = Counter(words.each_hash(edit.removed))
        if edit.action in (EditAction.OVERWRITES, EditAction.DELETES):
            self._removed = _counted(old)

    @property
    def keeps_all_words(self) -> bool:
        """Return true if the edit only moves or indents lines."""
        return self._added == self._removed

    def is_whole_in(self, hunks: Sequence[Hunk]) -> bool:
        """Return true if ``hunks`` add everything that the edit adds, and remove everything that it removes."""
        added, removed = self._sides(hunks)
        gained, gone = self._added - self._removed, self._removed - self._added
        if self._action is EditAction.RECEIVES:  # the removed lines were in the other file
            return not self._old and _is_within(gained, added)
        if self.keeps_all_words:
            return any(map(self._changes_only_layout, hunks)) or added == removed
        return _is_within(gained, added) and _is_within(gone, removed)

    def explains(self, hunk: Hunk) -> bool:
        """Return true if everything that ``hunk`` changes is part of the edit."""
        if self._action is EditAction.RECEIVES:
            return not self._old
        added, removed = self._sides([hunk])
        return _is_within(added - removed, self._added) and _is_within(removed - added, self._removed)

    def _changes_only_layout(self, hunk: Hunk) -> bool:
        added, removed = self._sides([hunk])
        return added == removed

    def _sides(self, hunks: Sequence[Hunk]) -> tuple[Counter[bytes], Counter[bytes]]:
        added = _counted(*hunk.new for hunk in hunks)
        removed = _counted(*self._old[hunk.start : hunk.end] for hunk in hunks)
        return added, removed


def _is_within(part: Counter[bytes], whole: Counter[bytes]) -> bool:
    """Return ``part <= whole``. That operator would also iterate over all of ``whole``, once for each hunk."""
    return all(count <= whole[token] for token, count in part.items())


def _counted(lines: Iterable[bytes]) -> Counter[bytes]:
    return Counter(words.each_hash(words.hashed_with_marks(b"".join(lines))))
