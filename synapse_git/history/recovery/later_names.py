"""Find the name that a file has got since it lost work."""

from __future__ import annotations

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
# A rename that came with the loss may be recorded this much earlier.
_SAME_COMMAND_S = 2.0


class LaterNames:
    """For one command, since it caches what it reads. Methods may raise `CheckoutError`."""

    def __init__(self, store: Store, objects: GitObjects) -> None:
        self._store = store
        self._objects = objects
        self._heads = cache(_heads)
        self._renames = cache(lambda root: CommittedRenames(root, objects))
        self._undeleted = cache(self._read_undeleted)
        self._new_files = cache(self._read_new_files)
        self._lines = lru_cache(_MAX_NEW_FILES)(_read_lines)

    def of(self, lost: Version) -> str:
        """The path at which the file is now, '' if it is still at its own or nowhere.

        An uncommitted rename counts only if the content is the same. See `similar` for the others.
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
        """The files that may be the missing one under another name, or other work. The likeliest comes first.

        A committed file may have been renamed since the loss. A new one may have an old name, which a discard has
        brought back.
        """
        if lost.stored is None or not lost.copy.mode or os.path.lexists(lost.full):
            return []
        others = [*self._new_since(lost)] if lost.base else self._possible_old_names(lost, lost.stored.worktree)
        if not others:
            return []
        own, committed = line_matching.split(lost.load() or b""), line_matching.split(self._committed(lost))

        def likeness(path: str) -> float:
            other = self._lines(lost._replace(path=path).full)
            if not lost.base:  # the other file is the older one
                return same_file.likeness(other, own)
            return max(same_file.likeness(own, other), same_file.likeness(committed, other))

        shares = {path: likeness(path) for path in others}
        alike = [path for path, share in shares.items() if share]
        return sorted(alike, key=lambda path: -shares[path])[:_MAX_SIMILAR]

    def _possible_old_names(self, lost: Version, worktree: int) -> list[str]:
        """List restored files that may be its old name, equal basenames first."""
        by_name = self._undeleted(worktree)
        paths = chain(by_name.get(os.path.basename(lost.path), ()), chain.from_iterable(by_name.values()))
        return [*islice(paths, _MAX_NEW_FILES)]

    def _in_head(self, lost: Version) -> str:
        """Follow Git's renames from the last HEAD that had the file to the present one."""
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
        """The one new file that is what the loss left, or the committed version, as after ``mv``."""
        candidates = self._new_since(lost)
        committed = self._committed(lost) if candidates else b""
        blobs = {blob_id(committed)} if committed else set()
        if lost.left and lost.left.size:
            blobs.add(lost.left.blob)
        same = [path for path, state in candidates.items() if (state.stored or state.copy.blob) in blobs]
        return same[0] if len(same) == 1 else ""

    def _new_since(self, lost: Version) -> dict[str, FileState]:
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
        """The committed files that were deleted and have come back, by their file names and newest first."""
        by_name = defaultdict[str, list[str]](list)
        for stored in self._store.latest_entries(worktree, _MAX_ENTRIES):
            if stored.entry.at_head and stored.entry.before and not stored.entry.before.mode:
                by_name[os.path.basename(stored.path)].append(stored.path)
        return by_name


def _read_lines(full: str) -> list[bytes]:
    """As on disk, since what Git stores of a file in LFS says nothing about its lines."""
    with suppress(OSError):
        return line_matching.split(files.read(full, HISTORY_MAX_FILE_BYTES))
    return []


def _is_gone(lost: Version) -> bool:
    """Was it committed, and is it missing from a worktree that is still there?"""
    return bool(lost.base) and not os.path.lexists(lost.full) and os.path.lexists(f"{lost.root}/.git")


def _is_file(lost: Version, path: str) -> bool:
    return os.path.isfile(lost._replace(path=path).full)


def _heads(root: str) -> list[str]:
    """The commits that HEAD was at, newest first."""
    git_dir = checkout.at(root)
    moves = [move.commit for move in refs.head_log(git_dir, _MAX_HEAD_MOVES)]
    return [commit for commit in (refs.head(git_dir), *moves) if commit]
