"""Find the files that one tool call took out of a commit, and then moved or edited.

After ``git reset HEAD~ && git mv a.py b.py``, the recorder sees only the end result, which looks like the agent's work.
So the commit's version of each such file is recorded first. Its lines then get their earlier writers back, and only the
remaining difference counts as the call's work.

Start at `ResetFiles.versions`. In a `Reading`, ``base`` is HEAD's version, ``stored`` is the content as Git would store
it, and ``mode`` is 0 if the file is missing. `Cause.began` is the start of the tool call, or 0 if there was no call.
"""

import stat
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import is_significant
from synapse_git.history.lines.writers import CallKind, Cause
from synapse_git.history.recording import shares
from synapse_git.history.recording.checkout.head_path import HeadPath
from synapse_git.history.recording.checkout.reading import Reading, has_content
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.repo import git
from synapse_git.repo.git_objects import TreeEntry

# The state of a changed file, and who changed it.
Found = tuple[Reading, Cause]


class ResetFiles:
    """Finds the files that a call has reset and then changed, among the changes ``found`` by one pass of the recorder.

    Methods may raise `CheckoutError`.
    """

    def __init__(self, tree: WorkingTree, head: str, head_path: HeadPath, found: Sequence[Found]) -> None:
        self._tree = tree
        self._head = head
        self._head_path = head_path
        self._found = {reading.path: (reading, cause) for reading, cause in found}
        self._written = [(reading, cause) for reading, cause in found if _is_written_by_command(reading, cause)]
        self._gained: dict[str, set[bytes]] = {}

    def versions(self, is_recorded: Callable[[str], object]) -> Iterator[tuple[Found, Found]]:
        """Yield a pair for each such file: the file as it is now, and the file as the reset left it.

        A path for which ``is_recorded`` is true already has a record in the history, and needs no extra version.
        """
        if not self._written:
            return
        first_reading, first_cause = self._written[0]
        for commit in self._head_path.reset_commits(first_cause.began):
            for path in self._changed_paths(commit):
                if is_recorded(path):
                    continue
                base = self._tree.objects.entry(self._head, path)
                # HEAD has the file and the pass found no change in it, so the reset has left nothing there.
                if base and path not in self._found:
                    continue
                # If the commit had added the file and the call has moved it away, neither HEAD nor the disk has this
                # path. The pass then has no reading of it, so use one that says the file is missing.
                missing = Reading(path, None, None, first_reading.changed_at, clean=True)
                reading, cause = self._found.get(path, (missing, first_cause))
                if cause.began and (version := self._version(reading, self._tree.objects.entry(commit, path))):
                    yield (reading, cause), (version, cause._replace(kind=CallKind.ONLY_GIT, quoted=False))

    def _changed_paths(self, commit: str) -> list[str]:
        with suppress(git.GitFailed):  # a partial clone may lack a tree
            return self._tree.between(commit, self._head)
        return []

    def _version(self, reading: Reading, committed: TreeEntry | None) -> Reading | None:
        """Return the file with the ``committed`` content, or None if that version should not be recorded."""
        if committed is None or not stat.S_ISREG(committed.mode) or has_content(committed, reading.stored):
            return None
        is_plain = stat.S_ISREG(reading.mode) and bool(reading.blob) and not shares.is_filtered(reading)
        if reading.ignored or reading.excluded or (reading.mode and not is_plain):
            return None
        content = self._content(committed)
        if not content or not self._has_moved_or_edited(reading, content):
            return None
        return shares.with_content(replace(reading, mode=reading.mode or committed.mode), content)

    def _has_moved_or_edited(self, reading: Reading, content: bytes) -> bool:
        """Return true if the reset left the commit's ``content`` in the file, and the call then moved or edited it.

        The reflog does not say whether a reset was hard. If the commit's lines are still in the checkout, it was not.
        """
        added = _lines(content) - _lines(self._content(reading.base))
        missing = added - _lines(reading.stored or b"")
        if reading.mode and not missing:
            # All lines that the commit added are still in this file, so their writers can be found by their text. The
            # extra version is needed only for the lines that the commit deleted. Without it, a script in the call could
            # be credited with those deletions.
            deleted = _lines(self._content(reading.base)) - _lines(content)
            are_still_deleted = deleted.isdisjoint(_lines(reading.stored or b""))
            return bool(added and deleted) and are_still_deleted
        for other, _ in self._written:
            if other.stored == content:
                return True
            missing -= self._new_lines(other)
        edits = list(line_matching.similar_pairs(sorted(missing), sorted(self._new_lines(reading))))
        # A few equal lines may be a coincidence. At least half of the added lines must be found, unchanged or edited.
        return bool(added) and 2 * (len(missing) - len(edits)) <= len(added)

    def _new_lines(self, reading: Reading) -> set[bytes]:
        """Return the lines that the file has now, and that HEAD's version lacks."""
        if reading.path not in self._gained:
            self._gained[reading.path] = _lines(reading.stored or b"") - _lines(self._content(reading.base))
        return self._gained[reading.path]

    def _content(self, entry: TreeEntry | None) -> bytes:
        if entry is None or not stat.S_ISREG(entry.mode):
            return b""
        return self._tree.objects.read(entry.id, HISTORY_MAX_FILE_BYTES) or b""


def _is_written_by_command(reading: Reading, cause: Cause) -> bool:
    """Return true if a call's command gave the file new content, and not an edit tool, a recovery or a merge."""
    if not cause.began or cause.exact or cause.restores or cause.writer.how == "git":
        return False
    is_as_recorded = reading.old is not None and reading.old.copy.blob == reading.blob
    return bool(reading.blob) and not (reading.clean or reading.ignored or is_as_recorded)


def _lines(content: bytes) -> set[bytes]:
    """Return the distinct lines of ``content``, without blank lines and lone brackets."""
    return set(filter(is_significant, line_matching.split(content)))
