"""Find a file's current name, if it was renamed after it lost uncommitted work.

Say a reset discards edits of a.py, and a.py is then renamed to b.py. `recover` should merge the edits into b.py, and
not recreate a.py. `LaterNames.of` returns the new name if it is beyond doubt, and `LaterNames.similar` lists guesses.

``lost`` is the file's version just before the loss, which happened at ``lost.until``. ``lost.left`` is the file just
after it. ``lost.base`` is HEAD's version at that time as "MODE BLOB_ID", or '' if the file was not committed.
"""

import os
from collections import defaultdict
from contextlib import suppress
from functools import cache, lru_cache
from itertools import chain, islice

from synapse_git.base import files
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines import line_matching, same_file
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import FileSet, Store
from synapse_git.history.storage.versions import Version
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.committed_renames import CommittedRenames
from synapse_git.repo.git_objects import GitObjects

_MAX_HEAD_MOVES = 200
_MAX_NEW_FILES = 20
_MAX_SIMILAR = 3
_MAX_ENTRIES = 10_000
# If one command caused both the loss and the rename, the rename may be recorded up to this much earlier.
_SAME_COMMAND_S = 2.0


class LaterNames:
    """Looks up the renames of lost files.

    An instance caches what it reads, so use it for only one command. Methods may raise `CheckoutError`.
    """

    def __init__(self, store: Store, objects: GitObjects) -> None:
        self._store = store
        self._objects = objects
        self._heads = cache(_heads)
        self._renames = cache(lambda root: CommittedRenames(root, objects))
        self._undeleted = cache(self._read_undeleted)
        self._new_files = cache(self._read_new_files)
        self._lines = lru_cache(_MAX_NEW_FILES)(_read_lines)

    def of(self, lost: Version) -> str:
        """Return the file's new path, or '' if the file is still at its old path or cannot be found.

        An uncommitted rename counts only if the content is unchanged. `similar` finds the other renames.
        """
        if not _is_gone(lost):
            return ""
        with suppress(git.GitFailed):  # a commit in the reflog may be pruned, or a blob not fetched
            path = self._in_head(lost)
            if not _is_file(lost, path):
                path = self._with_same_content(lost)
            if path and _is_file(lost, path):
                return path
        return ""

    def similar(self, lost: Version) -> list[str]:
        """Return the files that resemble the missing file, likeliest first. Each may be that file, or unrelated work.

        If the missing file was committed, it may have been renamed since the loss. If it was new, it may itself have
        been the result of a rename, and discarding that rename has brought the old name back.
        """
        # There is nothing to look for if the version has no history entry, if it is a deletion, or if the file exists.
        if lost.stored is None or not lost.copy.mode or os.path.lexists(lost.full):
            return []
        candidates = [*self._new_since(lost)] if lost.base else self._possible_old_names(lost, lost.stored.worktree)
        if not candidates:
            return []
        lost_lines, committed_lines = (
            line_matching.split(lost.load() or b""),
            line_matching.split(self._committed(lost)),
        )

        def likeness(path: str) -> float:
            candidate_lines = self._lines(lost._replace(path=path).full)
            # The lost file was new, so the candidate is the older of the two.
            if not lost.base:
                return same_file.likeness(candidate_lines, lost_lines)
            return max(
                same_file.likeness(lost_lines, candidate_lines), same_file.likeness(committed_lines, candidate_lines)
            )

        scores = {path: likeness(path) for path in candidates}
        alike = [path for path, score in scores.items() if score]
        return sorted(alike, key=lambda path: -scores[path])[:_MAX_SIMILAR]

    def _possible_old_names(self, lost: Version, worktree: int) -> list[str]:
        """List the restored files that may be the lost file's old name. Those with the same basename come first."""
        by_name = self._undeleted(worktree)
        paths = chain(by_name.get(os.path.basename(lost.path), ()), chain.from_iterable(by_name.values()))
        return [*islice(paths, _MAX_NEW_FILES)]

    def _in_head(self, lost: Version) -> str:
        """Return the file's path in HEAD, by following Git's renames from the last HEAD that had the old path."""
        later: list[str] = []
        for commit in self._heads(lost.root):
            if self._objects.entry(commit, lost.path):
                path, previous = lost.path, commit
                for following in reversed(later):
                    if not self._objects.entry(following, path):
                        path = self._renames(lost.root).follow(path, previous, following)
                    previous = following
                return path
            later.append(commit)
        return lost.path

    def _with_same_content(self, lost: Version) -> str:
        """Return the new file that has the committed content or the content that the loss left, as after ``mv``.

        Return '' unless there is exactly one such file.
        """
        candidates = self._new_since(lost)
        committed = self._committed(lost) if candidates else b""
        blobs = {blob_id(committed)} if committed else set()
        if lost.left and lost.left.size:
            blobs.add(lost.left.blob)
        same = [path for path, state in candidates.items() if (state.stored or state.copy.blob) in blobs]
        return same[0] if len(same) == 1 else ""

    def _new_since(self, lost: Version) -> dict[str, FileState]:
        """Return the records of the files that HEAD lacks, and that have appeared since the loss."""
        states = self._new_files(lost.root).items()
        new = ((path, state) for path, state in states if state.since > lost.until - _SAME_COMMAND_S)
        return dict(islice(new, _MAX_NEW_FILES))

    def _committed(self, lost: Version) -> bytes:
        with suppress(git.GitFailed):
            return self._objects.read(lost.base.partition(" ")[2], HISTORY_MAX_FILE_BYTES) or b""
        return b""

    def _read_new_files(self, root: str) -> dict[str, FileState]:
        worktree = self._store.worktree_at(root)
        states = self._store.files(worktree.id, FileSet.NOT_IGNORED) if worktree else {}
        return {path: state for path, state in states.items() if not state.base}

    def _read_undeleted(self, worktree: int) -> dict[str, list[str]]:
        """Return the committed files that were deleted and then restored, grouped by basename and newest first."""
        by_name = defaultdict[str, list[str]](list)
        for stored in self._store.latest_entries(worktree, _MAX_ENTRIES):
            # HEAD had the file, and it was missing before this entry.
            if stored.entry.at_head and stored.entry.before and not stored.entry.before.mode:
                by_name[os.path.basename(stored.path)].append(stored.path)
        return by_name


def _read_lines(full: str) -> list[bytes]:
    """Return the lines of the file on disk. For a file in LFS, Git's version is only a pointer without the lines."""
    return line_matching.split(files.read_or_empty(full, HISTORY_MAX_FILE_BYTES))


def _is_gone(lost: Version) -> bool:
    """Return true if the file was committed, and is now missing from a worktree that still exists."""
    return bool(lost.base) and not os.path.lexists(lost.full) and os.path.lexists(f"{lost.root}/.git")


def _is_file(lost: Version, path: str) -> bool:
    return os.path.isfile(lost._replace(path=path).full)


def _heads(root: str) -> list[str]:
    """Return the commits that HEAD has been at, newest first."""
    git_dir = checkout.at(root)
    moves = [move.commit for move in refs.head_log(git_dir, _MAX_HEAD_MOVES)]
    return [commit for commit in (refs.head(git_dir), *moves) if commit]
