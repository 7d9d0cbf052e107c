"""Find the hunks of a merged change that main's tip has taken back. Importing this loads pygit2."""

from __future__ import annotations

import re
import stat
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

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
    """``commits``: by path, the commit of main that took a hunk back. ``is_all``: every hunk is back."""

    commits: dict[str, str]
    is_all: bool


class MergedChange:
    """The change from the commit ``old`` to ``new``, which began to arrive at ``position`` of main's log.

    Methods raise `git.GitFailed` if a partial clone lacks a file.
    """

    def __init__(self, objects: GitObjects, log: MainLog, old: str, new: str, position: int) -> None:
        self._objects = objects
        self._log = log
        self._old, self._new = old, new
        self._before_merge = log.commits[position].parent

    def taken_back(self, changes: Sequence[DiffEntry], main: str) -> TakenBack:
        """What the commit ``main`` has taken back of ``changes``, which are the files of this change."""
        commits, is_all = {}, bool(changes)
        for change in changes:
            back = self._parts_back(change, main)
            is_all = is_all and all(back)
            if any(back):
                commits[change.new_path] = self._reverting_commit(change, sum(back)) or main
        return TakenBack(commits, is_all)

    def _reverting_commit(self, change: DiffEntry, count: int) -> str:
        """Main's last commit before which fewer than ``count`` parts were back."""
        for position in sorted(self._log.positions(change), reverse=True):
            commit = self._log.commits[position]
            if sum(self._parts_back(change, commit.parent)) < count:
                return commit.id
        return ""

    def _parts_back(self, change: DiffEntry, commit: str) -> list[bool]:
        """For each part of a file's change, whether it is back. A rename or a new mode is a part too."""
        old = self._file(self._old, [change.old_path])
        new = self._file(self._new, [change.new_path])
        present = self._file(commit, self._log.names(change))
        if old is None or present is None:
            return [old == present]
        if new is None:  # a restored file may have been edited since
            return [present.id == old.id or any(self._hunks_back(change, old, None, present))]
        parts = []
        if change.letter == "R":
            has_old_name = self._file(commit, [change.old_path]) is not None
            parts.append(has_old_name and self._file(commit, [change.new_path]) is None)
        if old.mode != new.mode:
            parts.append(present.mode == old.mode)
        if old.id != new.id:
            parts += self._hunks_back(change, old, new, present)
        return parts

    def _hunks_back(self, change: DiffEntry, old: TreeEntry, new: TreeEntry | None, present: TreeEntry) -> list[bool]:
        if present == new:
            return [False]
        old_text, new_text, present_text = map(self._text, (old, new, present))
        if old_text is None or new_text is None or present_text is None:
            return [present.id == old.id]
        before_merge = self._file(self._before_merge, self._log.names(change))
        return hunks_back(old_text, new_text, self._text(before_merge) or old_text, present_text)

    def _file(self, commit: str, names: Sequence[str]) -> TreeEntry | None:
        """The file under the first of ``names`` that the commit has."""
        for name in names:
            entry = self._objects.entry(commit, name)
            if entry and not stat.S_ISDIR(entry.mode):
                return entry
        return None

    def _text(self, entry: TreeEntry | None) -> bytes | None:
        """The content of a text file. None for a link, a submodule, or a binary or large file."""
        if entry is None:
            return b""
        if not stat.S_ISREG(entry.mode):
            return None
        content = self._objects.read(entry.id, _MAX_READ_BYTES)
        if content is None and not self._objects.has(entry.id):
            raise git.GitFailed(f"the object {entry.id} is missing")
        return None if content is None or b"\0" in content else content


def hunks_back(old: bytes, new: bytes, before_merge: bytes, present: bytes) -> list[bool]:
    """For each hunk from ``old`` to ``new``, whether it is back in main's ``present`` text.

    Main must have the old lines at that place. Each changed line with a word must also be as frequent as
    before the change, since main may only have moved it.
    """
    old_lines = old.split(b"\n")
    old_counts, earlier_counts, counts = (Counter(text.split(b"\n")) for text in (old, before_merge, present))
    since_old, since_new = hunks.between(old, present), hunks.between(new, present)
    until_merge = hunks.between(old, before_merge)
    back = []
    for hunk in hunks.between(old, new):
        has_old_lines = not _changes(since_old, hunk.first, hunk.after)
        # Among repeated lines, two diffs may put the same change at different places.
        has_new_lines = not _changes(since_new, hunk.starts, hunk.starts + len(hunk.text))
        changed = old_lines[hunk.first : hunk.after] + [line.removesuffix(b"\n") for line in hunk.text]
        with_words = [*filter(_WORD.search, changed)]
        is_as_before = all(counts[line] == old_counts[line] for line in with_words)
        if not is_as_before and not _changes(until_merge, hunk.first, hunk.after):
            # Main may have gained an equal line elsewhere while the branch was open.
            is_as_before = all(counts[line] == earlier_counts[line] for line in with_words)
        back.append(has_old_lines and is_as_before and (bool(with_words) or not has_new_lines))
    return back or [present == old]


def _changes(diff: Sequence[Hunk], first: int, after: int) -> bool:
    """Does ``diff`` change the lines from ``first`` up to ``after``, or write into that gap if there are none?"""
    if first == after:
        return any(hunk.text and hunk.first <= first <= hunk.after for hunk in diff)
    return any(hunk.first < after and first < hunk.after for hunk in diff)
