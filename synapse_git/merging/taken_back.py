"""Find the parts of a merged change that have been undone ("taken back") at main's tip.

A branch is merged, and a later commit on main restores some of the old lines. The branch then has content that main
lacks. Start at `MergedChange.taken_back`. Importing this module loads pygit2.
"""

import re
import stat
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import content_kinds
from synapse_git.merging import hunks
from synapse_git.merging.hunks import Hunk
from synapse_git.merging.main_log import MainLog
from synapse_git.repo import git
from synapse_git.repo.commit_logs import DiffEntry
from synapse_git.repo.git_objects import GitObjects, TreeEntry

# Larger files are compared only by their ids.
_MAX_READ_BYTES = 16 << 20
_WORD = re.compile(rb"[\w\x80-\xff]")


class TakenBack(NamedTuple):
    """The parts of a change that main has undone.

    Attributes:
        commits: for each path with an undone part, the commit of main that undid it.
        is_all: true if the whole change is undone.
    """

    commits: dict[str, str]
    is_all: bool


class MergedChange:
    """A branch's change from the commit ``old`` to ``new``, which main has merged.

    ``position`` is the index in ``log.commits`` of the first commit that brought any of the change into main. Methods
    raise `git.GitFailed` if a partial clone lacks a file.
    """

    def __init__(self, objects: GitObjects, log: MainLog, old: str, new: str, position: int) -> None:
        self._objects = objects
        self._log = log
        self._old, self._new = old, new
        self._before_merge = log.commits[position].parent

    def taken_back(self, changes: Sequence[DiffEntry], main: str) -> TakenBack:
        """Return what the commit ``main`` has undone. ``changes`` lists the files of this change."""
        commits, is_all = {}, bool(changes)
        for change in changes:
            undone = self._undone_parts(change, main)
            is_all = is_all and all(undone)
            if any(undone):
                commits[change.new_path] = self._reverting_commit(change, sum(undone)) or main
        return TakenBack(commits, is_all)

    def _reverting_commit(self, change: DiffEntry, count: int) -> str:
        """Return main's latest commit in whose parent fewer than ``count`` parts were undone, or ''."""
        for position in sorted(self._log.positions(change), reverse=True):
            commit = self._log.commits[position]
            if sum(self._undone_parts(change, commit.parent)) < count:
                return commit.id
        return ""

    def _undone_parts(self, change: DiffEntry, commit: str) -> list[bool]:
        """Return, for each part of a file's change, whether it is undone in ``commit``.

        Each hunk is a part, and so is a rename or a change of mode.
        """
        old = self._file(self._old, [change.old_path])
        new = self._file(self._new, [change.new_path])
        present = self._file(commit, self._log.names(change))
        if old is None or present is None:
            return [old == present]
        # The change deleted the file, and main has it again. Main may have edited the file since restoring it.
        if new is None:
            return [present.id == old.id or any(self._undone_hunks(change, old, None, present))]
        parts = []
        if change.letter == "R":
            has_old_name = self._file(commit, [change.old_path]) is not None
            parts.append(has_old_name and self._file(commit, [change.new_path]) is None)
        if old.mode != new.mode:
            parts.append(present.mode == old.mode)
        if old.id != new.id:
            parts += self._undone_hunks(change, old, new, present)
        return parts

    def _undone_hunks(self, change: DiffEntry, old: TreeEntry, new: TreeEntry | None, present: TreeEntry) -> list[bool]:
        if present == new:
            return [False]
        old_text, new_text, present_text = map(self._text, (old, new, present))
        if old_text is None or new_text is None or present_text is None:
            return [present.id == old.id]
        before_merge = self._file(self._before_merge, self._log.names(change))
        return hunks_back(old_text, new_text, self._text(before_merge) or old_text, present_text)

    def _file(self, commit: str, names: Sequence[str]) -> TreeEntry | None:
        """Return the entry of the first of ``names`` that is a file in ``commit``, or None."""
        for name in names:
            entry = self._objects.entry(commit, name)
            if entry and not stat.S_ISDIR(entry.mode):
                return entry
        return None

    def _text(self, entry: TreeEntry | None) -> bytes | None:
        """Return a text file's content, or None for a link, a submodule, or a binary or large file."""
        if entry is None:
            return b""
        if not stat.S_ISREG(entry.mode):
            return None
        content = self._objects.read(entry.id, _MAX_READ_BYTES)
        if content is None and not self._objects.has(entry.id):
            raise git.GitFailed(f"the object {entry.id} is missing")
        return content if content_kinds.is_text(content) else None


def hunks_back(old: bytes, new: bytes, before_merge: bytes, present: bytes) -> list[bool]:
    """Return, for each hunk from ``old`` to ``new``, whether it is undone in main's ``present`` text.

    A hunk is undone if main has the old lines at its position. But main may only have moved the changed lines. So each
    changed line that contains a word must also occur as often as it did before the change. ``before_merge`` is main's
    text just before it merged the change.
    """
    old_lines = old.split(b"\n")
    old_counts, earlier_counts, counts = (Counter(text.split(b"\n")) for text in (old, before_merge, present))
    since_old, since_new = hunks.between(old, present), hunks.between(new, present)
    until_merge = hunks.between(old, before_merge)
    undone = []
    for hunk in hunks.between(old, new):
        # A hunk replaces the old lines from `first` up to `after`. Its `text` begins at the line `starts` of the new
        # text.
        has_old_lines = not _touches(since_old, hunk.first, hunk.after)
        # Among repeated lines, two diffs may put the same change at different positions. So a hunk without any word
        # counts as undone only if its new lines are gone too.
        has_new_lines = not _touches(since_new, hunk.starts, hunk.starts + len(hunk.text))
        changed = old_lines[hunk.first : hunk.after] + [line.removesuffix(b"\n") for line in hunk.text]
        with_words = [*filter(_WORD.search, changed)]
        is_as_before = all(counts[line] == old_counts[line] for line in with_words)
        if not is_as_before and not _touches(until_merge, hunk.first, hunk.after):
            # Main may have gained an identical line elsewhere before the merge. So also compare with the counts then.
            is_as_before = all(counts[line] == earlier_counts[line] for line in with_words)
        undone.append(has_old_lines and is_as_before and (bool(with_words) or not has_new_lines))
    return undone or [present == old]


def _touches(diff: Sequence[Hunk], first: int, after: int) -> bool:
    """Return true if ``diff`` changes any line in ``range(first, after)``.

    For an empty range, return true if ``diff`` writes lines at that position.
    """
    if first == after:
        return any(hunk.text and hunk.first <= first <= hunk.after for hunk in diff)
    return any(hunk.first < after and first < hunk.after for hunk in diff)
