"""Describe what others have changed in one file, for a notice to an agent.

The changes come from the edit history. If the file was deleted, this also finds the files to which its code moved.
"""

import os
from collections.abc import Sequence
from functools import cached_property

from synapse_git.base import content_kinds, path_lists, repo_paths, texts
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import FileVersions, VersionRef
from synapse_git.history.lines import line_matching
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.store import Stored
from synapse_git.repo import refs
from synapse_hub.guard.notices import excerpts

# How many of the checkout's latest changes are searched for the code of a deleted file.
_MAX_SEARCHED = 100


class OthersEdits:
    """Some recorded changes of one file.

    ``changes`` must not be empty, and has the oldest change first. Methods may raise `CheckoutError`.
    """

    def __init__(self, recorder: Recorder, changes: Sequence[Stored]) -> None:
        self.path = changes[0].path
        self.changes = changes
        self._recorder = recorder
        self._versions = FileVersions(recorder.store, recorder.tree, HISTORY_MAX_FILE_BYTES)
        # The history has a state only for a file that differs from HEAD. Otherwise this is None.
        self._state = recorder.store.file(recorder.id, self.path)

    @property
    def who(self) -> str:
        """The names of those who made the changes, worded as the subject of a sentence."""
        return _writers(self.changes)

    @property
    def key(self) -> str:
        """The notice key that records that the newest change has been reported to an agent."""
        return f"edit {self._recorder.tree.root} {self.changes[-1].id}"

    @property
    def is_deletion(self) -> bool:
        # A version with mode 0 is a missing file.
        return not self.changes[-1].entry.after.mode and not self._present.mode

    @property
    def is_tracked(self) -> bool:
        """True if the file exists in HEAD."""
        return bool(self._state.base if self._state else self._present.mode)

    @cached_property
    def lines(self) -> list[bytes]:
        """The file as it is now. Empty if it is binary, or too large."""
        return self._lines_of(self._present)

    def earlier_contents(self) -> list[bytes]:
        """Return the content of the file before each of the changes."""
        return [b"".join(self._before(stored)) for stored in self.changes]

    def changed_lines(self) -> set[bytes]:
        """Return the lines that the changes have added or removed."""
        changed: set[bytes] = set()
        for stored in self.changes:
            before = self._before(stored)
            for hunk in line_matching.hunks(before, self._after(stored)):
                changed.update(before[hunk.start : hunk.end], hunk.new)
        return changed

    def blocks(self) -> list[excerpts.ChangedBlock]:
        """Return the blocks of the current file (`lines`) that the changes affect."""
        if not self.lines:
            return []
        return excerpts.changed_blocks(self._before(self.changes[0]), self.lines, self.changed_lines())

    def describe_deletion(self, reader: str) -> str:
        """Tell the agent ``reader`` who deleted the file, and where its code went.

        For example: ``ana moved the code of a.py to b.py, c.py (your lines are in b.py)``, or ``ana deleted a.py``.
        """
        who = _writers(self.changes[-1:])
        destinations = self._destinations()
        if not destinations:
            return f"{who} deleted {repo_paths.show(self.path)}"
        text = f"{who} moved the code of {repo_paths.show(self.path)} to {path_lists.few(destinations)}"
        own = [path for path in destinations if self._has_lines_of(reader, path)]
        return f"{text} (your lines are in {path_lists.few(own)})" if own else text

    def _destinations(self) -> list[str]:
        """Return the files to which the code of the deleted file was moved.

        A file counts if whoever deleted this file also changed that one, and most of the lines added there come from
        the deleted file.
        """
        deletion = self.changes[-1]
        deleted_code = set[bytes]().union(*(_code(self._before(stored)) for stored in self.changes))
        paths = set()
        for stored in self._recorder.store.latest_entries(self._recorder.id, _MAX_SEARCHED):
            entry = stored.entry
            if stored.path == self.path or entry.ignored or not entry.writer.has_same_actor(deletion.entry.writer):
                continue
            added = _code(self._after(stored)) - _code(self._before(stored))
            if 2 * len(added & deleted_code) > len(added) and os.path.lexists(self._recorder.tree.full(stored.path)):
                paths.add(stored.path)
        return sorted(paths)

    def _has_lines_of(self, agent: str, path: str) -> bool:
        state = self._recorder.store.file(self._recorder.id, path)
        return state is not None and any(owner.may_be(agent) for owner in state.ownership.owners)

    @cached_property
    def _present(self) -> VersionRef:
        if self._state:
            return VersionRef.of_copy(self.path, self._state.copy)
        tree = self._recorder.tree
        return VersionRef.of_git(self.path, index.file_at(tree, refs.head(tree.git_dir), self.path))

    def _before(self, stored: Stored) -> list[bytes]:
        return self._lines_of(self._versions.change(stored).before)

    def _after(self, stored: Stored) -> list[bytes]:
        return self._lines_of(self._versions.change(stored).after)

    def _lines_of(self, version: VersionRef) -> list[bytes]:
        blob = self._versions.load(version)
        if blob is None or not blob.content or not content_kinds.is_text(blob.content):
            return []
        return line_matching.split(blob.content.replace(b"\r\n", b"\n"))  # Git may store other line ends


def _writers(changes: Sequence[Stored]) -> str:
    names = {" or ".join(stored.entry.writer.agents) or "the user" for stored in changes}
    return texts.safe(" and ".join(sorted(names)))


def _code(lines: Sequence[bytes]) -> set[bytes]:
    return {line.strip() for line in lines if line_matching.is_significant(line)}
