"""Find the commit on main that contains a given change from a branch, even after a squash or a rebase.

A "change" is the difference between two commits of the branch, ``old`` and ``new``. A commit contains the change if
merging the change into that commit succeeds and alters nothing. A merge costs several processes, and main may have
thousands of new commits. So cheap checks first rule out the commits that cannot contain the change.

A "position" is an index into `MainLog.commits`: main's commits that touch the branch's files, oldest first.
"""

import stat
from collections import Counter
from contextlib import ExitStack
from functools import cache, cached_property, lru_cache, partial

from synapse_git.merging import main_log, trial_merge
from synapse_git.merging.main_log import MainLog
from synapse_git.repo import git
from synapse_git.repo.commit_logs import CommitDiff, DiffEntry
from synapse_git.repo.git_objects import GitObjects, TreeEntry
lazy from synapse_git.merging.taken_back import MergedChange, TakenBack

# A larger file is not read, and so cannot rule a commit out.
_MAX_READ_BYTES = 4 << 20
_CACHED_FILES = 16


class ChangeSearch:
    """A search of ``base..main`` for changes from ``base..tip``. Methods may raise `CheckoutError`.

    ``failures`` counts the merges that Git could not run. Each is treated as if the commit lacked the change.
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
        """Return true if main has touched any of the branch's files."""
        return bool(self._log.commits)

    def close(self) -> None:
        self._cleanup.close()

    def find(self, old: str, new: str, start: int) -> int | None:
        """Return the position of main's first commit, from ``start`` on, that contains the change, or None."""
        touching = [self._log.positions(change) for change in self._diff(old, new)]
        if not touching or not all(touching):
            return None
        # No commit can contain the change until main has touched every one of its files.
        start = max(start, *map(min, touching))
        for position in sorted({start}.union(*touching)):
            if start <= position < len(self._log.commits) and self.is_at(old, new, position, squashed_from=old):
                return position
        return None

    def find_revert(self, position: int, start: int) -> int | None:
        """Return the position of main's first commit, from ``start`` on, that undoes the commit at ``position``."""
        commit = self._log.commits[position]
        return self.find(commit.id, commit.parent, max(start, position))

    def has_commits_after(self, position: int) -> bool:
        return position + 1 < len(self._log.commits)

    def taken_back(self, old: str, new: str, position: int) -> TakenBack:
        """Return the parts of the change that are undone at main's tip.

        ``position`` is that of the first commit that brought any of the change into main.
        """
        change = MergedChange(self._objects, self._log, old, new, position)
        return change.taken_back(self._diff(old, new), self._main)

    def is_at(self, old: str, new: str, position: int, *, squashed_from: str) -> bool:
        """Return true if main's commit at ``position`` contains the change. For an empty change, return false."""
        commit = self._log.commits[position]
        changes = self._diff(old, new)
        if not changes or not all(self._may_have(commit, old, new, change) for change in changes):
            return False
        # In a file with repeated lines, merging a change again may apply it a second time, so `contains` misses it.
        # Therefore also accept a commit that is exactly the result of squashing `squashed_from..new` onto its parent.
        return self.contains(commit.id, old, new) or self._merge_gives(commit.id, squashed_from, commit.parent, new)

    def contains(self, commit: str, old: str, new: str) -> bool:
        """Return true if merging the change into ``commit`` has no conflict and alters nothing."""
        if all(self._has_same_file(commit, new, change) for change in self._diff(old, new)):
            return True  # no need to merge: Git keeps a file that is identical on both sides
        return self._merge_gives(commit, old, commit, new)

    def _has_same_file(self, commit: str, new: str, change: DiffEntry) -> bool:
        """Return true if the changed file is identical in ``commit`` and ``new``."""
        # That both commits lack the old path proves nothing: one may have deleted the file, and the other moved it.
        if change.letter in ("D", "R"):
            return False
        return self._entry(commit, change.new_path) == self._entry(new, change.new_path)

    def _merge_gives(self, expected: str, base: str, ours: str, theirs: str) -> bool:
        """Return true if merging ``ours`` and ``theirs`` over ``base`` gives the tree of the commit ``expected``."""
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
        """Return false if this one file shows that ``commit`` cannot contain the change. True proves nothing."""
        before, after = self._entry(old, change.old_path), self._entry(new, change.new_path)
        # Main still has the file exactly as it was before the change.
        if self._entry(commit.id, change.old_path) == before:
            return False
        if change.letter == "D":
            # The branch deletes the file, but main may only have renamed it. Git's merge misses that rename if later
            # commits have rewritten the file. Main's log still shows it, so check every name that the file has had.
            remaining_names = [name for name in self._log.names(change) if self._has_file(commit.id, name)]
            return all(self._has_file(new, name) for name in remaining_names)
        version = self._version(commit.id, change)
        if version is None:
            return False
        return self._has_lines(before, after, version, self._version(commit.parent, change))

    def _has_file(self, commit: str, path: str) -> bool:
        entry = self._entry(commit, path)
        return entry is not None and not stat.S_ISDIR(entry.mode)

    def _version(self, commit: str, change: DiffEntry) -> TreeEntry | None:
        """Return the changed file's entry in ``commit``, under whichever name main has given it, or None."""
        for name in self._log.names(change):
            if entry := self._entry(commit, name):
                return entry
        return None

    def _compare_lines(self, *entries: TreeEntry | None) -> bool:
        """Return true if the lines of main's file are consistent with the change, or if a file cannot be read.

        ``entries`` are the file before and after the change, in main's commit, and in that commit's parent. Main's file
        must have every line that the change introduces. Of each line that the change removes completely, main's file
        must have fewer copies than either the file before the change or the file in the parent.
        """
        before, after, on_main, in_parent = map(self._lines, entries)
        if before is None or after is None or on_main is None or in_parent is None:
            return True
        if not on_main.keys() >= after.keys() - before.keys():
            return False
        return all(on_main[line] < max(before[line], in_parent[line]) for line in before.keys() - after.keys())

    def _read_lines(self, entry: TreeEntry | None) -> Counter[bytes] | None:
        """Count how often each line occurs in the file. Return None if the file cannot be read."""
        content = self._objects.read(entry.id, _MAX_READ_BYTES) if entry else b""
        return None if content is None else Counter(content.splitlines())
