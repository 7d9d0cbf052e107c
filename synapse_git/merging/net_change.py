"""Check, file by file, whether a commit contains the net change between two other commits. Start at `missing`.

Git's merge cannot answer this. If a squash commit has the change and also adds lines right next to it, the merge
reports a conflict, although nothing is missing.

Importing this module loads pygit2.
"""

import os
import stat
from collections import Counter
from collections.abc import Sequence
from contextlib import closing, suppress
from enum import IntEnum
from typing import NamedTuple

from synapse_git.base import content_kinds, package_managers
from synapse_git.merging import hunks, main_log
from synapse_git.merging.hunks import Hunk
from synapse_git.repo import git
from synapse_git.repo.commit_logs import DiffEntry
from synapse_git.repo.git_objects import GitObjects, TreeEntry

# Larger files are compared only by their ids.
_MAX_READ_BYTES = 16 << 20


class Fate(IntEnum):
    """What has become of a change, best first. `REWORKED` means that the same lines were changed in another way."""

    KEPT = 0
    REWORKED = 1
    ABSENT = 2


class MissingChange(NamedTuple):
    """A file whose change was not kept. ``names`` are the paths that the file has in the three commits."""

    names: frozenset[str]
    fate: Fate


def missing(common_dir: str, base: str, old: str, new: str) -> list[MissingChange]:
    """Return the files in which ``new`` lacks some of the change from ``base`` to ``old``. Raises: CheckoutError."""
    found = []
    with closing(GitObjects(common_dir)) as objects:
        comparison = _Comparison(common_dir, objects, base, old, new)
        for change in main_log.diff(common_dir, base, old):
            path = comparison.path_in_new(change)
            fate = comparison.fate(change, path)
            if fate is not Fate.KEPT:
                found.append(MissingChange(frozenset({change.old_path, change.new_path, path}), fate))
    return found


def lost_without_conflict(
    common_dir: str, base: str, old: str, onto: str, new: str, paths_by_commit: Sequence[frozenset[str]]
) -> set[str]:
    """Return the files in which resolving a conflict has lost a change that had no conflict. Raises: CheckoutError.

    A rebase has copied ``base..old`` to ``onto..new``. ``paths_by_commit`` has the files of each copied commit. A
    commit without a conflict is left out: its author has edited it on purpose. The paths are those in ``old``.
    """
    changes = main_log.diff(common_dir, base, old)
    with closing(GitObjects(common_dir)) as objects:
        with_new, with_onto = (_Comparison(common_dir, objects, base, old, commit) for commit in (new, onto))
        conflicted = {change.new_path for change in changes if with_onto.conflicts_with(change)}
        resolved = {*paths for paths in paths_by_commit if paths & conflicted}
        # Git does not detect that a short file was renamed if it was edited too, as when a migration is renumbered.
        added = {change.new_path for change in main_log.diff(common_dir, onto, new) if change.letter == "A"}
        if added - {with_new.path_in_new(change) for change in changes}:
            changes = [change for change in changes if change.letter != "A"]
        suspects = [change for change in changes if change.new_path in resolved]
        return {change.new_path for change in suspects if with_new.lacks_clean_part(change, with_onto)}


class _Comparison:
    """A comparison of the change ``base..old`` ("ours") with the commit ``new`` ("theirs")."""

    def __init__(self, common_dir: str, objects: GitObjects, base: str, old: str, new: str) -> None:
        self._objects = objects
        self._base, self._old, self._new = base, old, new
        renames = [change for change in main_log.diff(common_dir, base, new) if change.letter == "R"]
        self._moved_files = {change.old_path: change.new_path for change in renames}
        self._moved_folders = {os.path.dirname(change.old_path): os.path.dirname(change.new_path) for change in renames}

    def path_in_new(self, change: DiffEntry) -> str:
        """Return the path at which ``new`` should have the changed file, which may have been moved.

        Only renames of files from ``base`` are followed. A new file that merely resembles ours may be unrelated.
        """
        if self._file(self._new, change.new_path):
            return change.new_path
        moved = self._moved_files.get(change.old_path)
        if moved and not self._file(self._old, moved):
            return moved
        folder, name = os.path.split(change.new_path)
        if change.letter == "A" and folder in self._moved_folders:
            return os.path.join(self._moved_folders[folder], name)
        return change.new_path

    def conflicts_with(self, change: DiffEntry) -> bool:
        """Return true if merging ``change`` into ``new`` gives a conflict."""
        before, ours, theirs = self._versions(change, self.path_in_new(change))
        if theirs in (before, ours):
            return False
        base, old, new = map(self._text, (before, ours, theirs))
        if not ours or not theirs or base is None or old is None or new is None:
            return True
        return bool(hunks.clashes(base, old, new))

    def lacks_clean_part(self, change: DiffEntry, with_onto: _Comparison) -> bool:
        """Return true if ``new`` lacks a part of ``change`` that merges cleanly with the ``new`` of ``with_onto``."""
        path = self.path_in_new(change)
        if self.fate(change, path) is not Fate.ABSENT:
            return False
        before, ours, theirs = self._versions(change, path)
        *_, upstream = with_onto._versions(change, with_onto.path_in_new(change))
        # A file without a conflict counts only if its whole change is gone, as after `git checkout main -- .`.
        if not with_onto.conflicts_with(change):
            return theirs == upstream
        base, old, onto, new = map(self._text, (before, ours, upstream, theirs))
        # A deleted or binary file conflicts as a whole if both sides have changed it. So does a lock file, which is
        # generated again from one side.
        is_whole = not (ours and upstream and theirs) or package_managers.is_lock_file(path)
        if is_whole or base is None or old is None or onto is None or new is None:
            return False
        on_main, in_new = hunks.between(base, onto), hunks.between(base, new)
        still_added = _added_lines(in_new)
        for hunk in hunks.between(base, old):
            # A resolution may move lines, such as a changelog entry that belongs above a new release. It may also
            # drop a line that main has added elsewhere, such as an import.
            added = _added_lines([hunk])
            is_moved = bool(added) and added <= still_added
            if not is_moved and not hunks.touching(hunk, on_main) and not hunks.touching(hunk, in_new):
                return True
        return False

    def _versions(self, change: DiffEntry, path: str) -> tuple[TreeEntry | None, TreeEntry | None, TreeEntry | None]:
        """Return the changed file in ``base``, in ``old``, and at ``path`` in ``new``."""
        before, ours = self._file(self._base, change.old_path), self._file(self._old, change.new_path)
        return before, ours, self._file(self._new, path)

    def fate(self, change: DiffEntry, path: str) -> Fate:
        before, ours, theirs = self._versions(change, path)
        if ours == theirs:
            return Fate.KEPT
        if ours is None or theirs is None:
            return Fate.ABSENT
        changes_mode = before is not None and before.mode != ours.mode
        if changes_mode and ours.mode != theirs.mode:
            return Fate.ABSENT
        return self._fate_of_content(before, ours, theirs)

    def _fate_of_content(self, before: TreeEntry | None, ours: TreeEntry, theirs: TreeEntry) -> Fate:
        base_id = before.id if before else ""
        if ours.id in (base_id, theirs.id):
            return Fate.KEPT
        if theirs.id == base_id:
            return Fate.ABSENT
        base, old, new = map(self._text, (before, ours, theirs))
        if base is None or old is None or new is None:
            return Fate.REWORKED
        others = hunks.between(base, new)
        return max((_fate_of_hunk(hunk, others) for hunk in hunks.between(base, old)), default=Fate.KEPT)

    def _file(self, commit: str, path: str) -> TreeEntry | None:
        entry = self._objects.entry(commit, path)
        return None if entry is None or stat.S_ISDIR(entry.mode) else entry

    def _text(self, entry: TreeEntry | None) -> bytes | None:
        """Return the file's text, or b'' if ``entry`` is None.

        Return None if it has no lines to compare: a link, a submodule, or a binary, large or unavailable file.
        """
        if entry is None:
            return b""
        with suppress(git.GitFailed):  # in a partial clone, an older Git exits at a missing object
            content = self._objects.read(entry.id, _MAX_READ_BYTES) if stat.S_ISREG(entry.mode) else None
            if content_kinds.is_text(content):
                return content
        return None


def _fate_of_hunk(hunk: Hunk, others: Sequence[Hunk]) -> Fate:
    """Return what has become of ``hunk``, given the hunks ``others`` of another change to the same base.

    It is kept if the other hunks that touch it remove every line that it removes, and add every line that it adds.
    """
    touching = hunks.touching(hunk, others)
    if not touching:
        return Fate.ABSENT
    # A hunk replaces the base's lines from `first` up to, but not including, `after`.
    removed = {*range(other.first, other.after) for other in touching}
    if removed.issuperset(range(hunk.first, hunk.after)) and _added_lines([hunk]) <= _added_lines(touching):
        return Fate.KEPT
    return Fate.REWORKED


def _added_lines(changed: Sequence[Hunk]) -> Counter[bytes]:
    """Count the lines that the hunks add. Blank lines are left out, since two diffs may align them differently."""
    return Counter(line.rstrip(b"\r\n") for hunk in changed for line in hunk.text if line.strip())
