"""Find the commit of main that has a change, which is the difference between two commits of a branch.

A commit has the change if merging the change into it is clean and changes nothing. A merge costs several processes,
and main may have thousands of new commits, so cheap checks first rule out those that cannot have it.
"""

from __future__ import annotations

import stat
from collections import Counter
from contextlib import ExitStack
from functools import cache, cached_property, lru_cache, partial
from typing import TYPE_CHECKING

from synapse_git.merging import main_log, trial_merge
from synapse_git.merging.main_log import MainLog
from synapse_git.repo import git
from synapse_git.repo.commit_logs import CommitDiff, DiffEntry
from synapse_git.repo.git_objects import GitObjects, TreeEntry

if TYPE_CHECKING:
    from synapse_git.merging.taken_back import TakenBack

# A larger file rules nothing out.
_MAX_READ_BYTES = 4 << 20
_CACHED_FILES = 16


class ChangeSearch:
    """Searches ``base..main`` for changes of ``base..tip``. Methods may raise `CheckoutError`.

    ``failures``: how many merges Git could not do. Each counts as a miss.
    """

    def __init__(self, common_dir: str, base: str, tip: str, main: str) -> None:
        self.failures = 0
        self._common_dir = common_dir
        self._main = main
        self._log = MainLog(common_dir, base, tip, main)
        self._objects = GitObjects(common_dir)
        self._cleanup = ExitStack()
        self._cleanup.callback(self._objects.close)
        self._diff = cache(partial(main_log.diff, common_dir))
        self._entry = cache(self._objects.entry)
        self._lines = lru_cache(_CACHED_FILES)(self._read_lines)
        self._has_lines = cache(self._compare_lines)

    @property
    def has_commits(self) -> bool:
        """Has main touched any of the branch's files?"""
        return bool(self._log.commits)

    def close(self) -> None:
        self._cleanup.close()

    def find(self, old: str, new: str, start: int) -> int | None:
        """The position of main's first commit from ``start`` on that has the change from ``old`` to ``new``."""
        touching = [self._log.positions(change) for change in self._diff(old, new)]
        if not touching or not all(touching):
            return None
        start = max(start, *map(min, touching))
        for position in sorted({start}.union(*touching)):
            if start <= position < len(self._log.commits) and self.is_at(old, new, position, squashed_from=old):
                return position
        return None

    def find_revert(self, position: int, start: int) -> int | None:
        """The position of main's first commit from ``start`` on that undoes main's commit at ``position``."""
        commit = self._log.commits[position]
        return self.find(commit.id, commit.parent, max(start, position))

    def has_commits_after(self, position: int) -> bool:
        return position + 1 < len(self._log.commits)

    def taken_back(self, old: str, new: str, position: int) -> TakenBack:
        """What main's tip has taken back of a change that began to arrive at ``position``."""
        from synapse_git.merging.taken_back import MergedChange  # loads pygit2

        change = MergedChange(self._objects, self._log, old, new, position)
        return change.taken_back(self._diff(old, new), self._main)

    def is_at(self, old: str, new: str, position: int, *, squashed_from: str) -> bool:
        """Does main's commit at ``position`` have the change? An empty change proves nothing.

        Among repeated lines, Git may place a change a second time when it is merged again. So a commit also has the
        change if it is exactly what squashing ``squashed_from..new`` onto its parent gives.
        """
        commit = self._log.commits[position]
        changes = self._diff(old, new)
        if not changes or not all(self._may_have(commit, old, new, change) for change in changes):
            return False
        return self.contains(commit.id, old, new) or self._merge_gives(commit.id, squashed_from, commit.parent, new)

    def contains(self, commit: str, old: str, new: str) -> bool:
        """Is the merge of the change into ``commit`` clean, and does it change nothing?"""
        if all(self._has_same_file(commit, new, change) for change in self._diff(old, new)):
            return True  # Git's merge takes a file that both sides have as it is
        return self._merge_gives(commit, old, commit, new)

    def _has_same_file(self, commit: str, new: str, change: DiffEntry) -> bool:
        """A path that both lack proves nothing: one may have deleted the file, and the other moved it."""
        if change.letter in ("D", "R"):
            return False
        return self._entry(commit, change.new_path) == self._entry(new, change.new_path)

    def _merge_gives(self, expected: str, base: str, ours: str, theirs: str) -> bool:
        names = [f"{commit}^{{tree}}" for commit in (expected, base, ours, theirs)]
        expected_tree, *trees = git.output(self._common_dir, "rev-parse", *names).split()
        try:
            return self._merger.merge_plainly(*trees) == expected_tree
        except git.GitFailed:
            self.failures += 1
            return False

    @cached_property
    def _merger(self) -> trial_merge.Merger:
        return self._cleanup.enter_context(trial_merge.opened(self._common_dir, self._common_dir, {}))

    def _may_have(self, commit: CommitDiff, old: str, new: str, change: DiffEntry) -> bool:
        """False if the commit's version of one file rules the change out. True proves nothing."""
        before, after = self._entry(old, change.old_path), self._entry(new, change.new_path)
        if self._entry(commit.id, change.old_path) == before:
            return False
        if change.letter == "D":
            # Git's merge misses a rename if later commits have rewritten the file. Main's log still shows it.
            left = [name for name in self._log.names(change) if self._has_file(commit.id, name)]
            return all(self._has_file(new, name) for name in left)
        version = self._version(commit.id, change)
        if version is None:
            return False
        return self._has_lines(before, after, version, self._version(commit.parent, change))

    def _has_file(self, commit: str, path: str) -> bool:
        entry = self._entry(commit, path)
        return entry is not None and not stat.S_ISDIR(entry.mode)

    def _version(self, commit: str, change: DiffEntry) -> TreeEntry | None:
        for name in self._log.names(change):
            if entry := self._entry(commit, name):
                return entry
        return None

    def _compare_lines(self, *entries: TreeEntry | None) -> bool:
        """Has main's version the lines that the change introduces, and fewer of those that it removes altogether?"""
        before, after, version, previous = map(self._lines, entries)
        if before is None or after is None or version is None or previous is None:
            return True
        if not version.keys() >= after.keys() - before.keys():
            return False
        return all(version[line] < max(before[line], previous[line]) for line in before.keys() - after.keys())

    def _read_lines(self, entry: TreeEntry | None) -> Counter[bytes] | None:
        """How often each line occurs. None if the file cannot be read."""
        content = self._objects.read(entry.id, _MAX_READ_BYTES) if entry else b""
        return None if content is None else Counter(content.splitlines())
