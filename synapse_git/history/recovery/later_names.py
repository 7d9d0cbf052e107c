"""Find the name that a committed file has got since it lost work."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from functools import cache, lru_cache

from synapse_git.base import repo_paths
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines import line_matching
from synapse_git.history.recording.drafts import recorded_content
from synapse_git.history.recording.git_objects import GitObjects
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import FileSet, Store
from synapse_git.history.storage.versions import Version
from synapse_git.repo import checkout, git, refs, uncommitted

_MAX_HEAD_MOVES = 200
_MAX_NEW_FILES = 20
# A rename that came with the loss may be recorded this much earlier.
_SAME_COMMAND_S = 2.0


class LaterNames:
    """For one command, since it caches what it reads. Methods may raise `CheckoutError`."""

    def __init__(self, store: Store, objects: GitObjects) -> None:
        self._store = store
        self._objects = objects
        self._heads = cache(_heads)
        self._renames = cache(_renames)
        self._new_files = cache(self._read_new_files)
        self._lines = lru_cache(_MAX_NEW_FILES)(self._read_lines)

    def of(self, lost: Version) -> str:
        """The path at which the file is now, '' if it is still at its own or nowhere."""
        if not lost.base or os.path.lexists(lost.full) or not os.path.lexists(f"{lost.root}/.git"):
            return ""
        with suppress(git.GitFailed):  # a commit in the reflog may be pruned, or a blob not fetched
            path = self._in_head(lost)
            if not _is_file(lost, path):
                path = self._among_new_files(lost)
            if path and _is_file(lost, path):
                return path
        return ""

    def _in_head(self, lost: Version) -> str:
        """Follow Git's renames from the last HEAD that had the file to the present one."""
        later: list[str] = []
        for commit in self._heads(lost.root):
            if self._objects.entry(commit, lost.path):
                path, previous = lost.path, commit
                for following in reversed(later):
                    if not self._objects.entry(following, path):
                        path = self._renamed(lost.root, previous, following, path)
                    previous = following
                return path
            later.append(commit)
        return lost.path

    def _renamed(self, root: str, old: str, new: str, path: str) -> str:
        if direct := self._renames(root, old, new).get(path):
            return direct
        # Between the two ends, Git misses a rename if later commits have rewritten the file.
        log = ("-c", "log.follow=false", "log", "-1", "--format=%H", "--no-show-signature", "--no-renames")
        while not self._objects.entry(new, path):
            deleting = git.output(root, *log, "--diff-filter=D", f"{old}..{new}", "--", *uncommitted.specs([path]))
            moved = self._renames(root, f"{deleting}^", deleting).get(path) if deleting else None
            if moved is None:
                break
            path, old = moved, deleting
        return path

    def _among_new_files(self, lost: Version) -> str:
        """The one uncommitted file that is new since the loss and has most of the committed lines, as after ``mv``."""
        states = self._new_files(lost.root)
        candidates = [path for path, state in states.items() if state.since > lost.until - _SAME_COMMAND_S]
        if not candidates:
            return ""
        committed = line_matching.split(self._objects.read(lost.base.partition(" ")[2], HISTORY_MAX_FILE_BYTES) or b"")
        similar = []
        for path in candidates[:_MAX_NEW_FILES]:
            if line_matching.kept_share(committed, self._lines(states[path])) >= line_matching.RENAME_SHARE:
                similar.append(path)
        return similar[0] if len(similar) == 1 else ""

    def _read_new_files(self, root: str) -> dict[str, FileState]:
        worktree = self._store.worktree_at(root)
        states = self._store.files(worktree.id, FileSet.NOT_IGNORED) if worktree else {}
        return {path: state for path, state in states.items() if not state.base}

    def _read_lines(self, state: FileState) -> Sequence[bytes]:
        return recorded_content(state, self._store.blobs).texts or ()


def _is_file(lost: Version, path: str) -> bool:
    return os.path.isfile(lost._replace(path=path).full)


def _heads(root: str) -> list[str]:
    """The commits that HEAD was at, newest first."""
    git_dir = checkout.at(root)
    moves = [move.commit for move in refs.head_log(git_dir, _MAX_HEAD_MOVES)]
    return [commit for commit in (refs.head(git_dir), *moves) if commit]


def _renames(root: str, old: str, new: str) -> dict[str, str]:
    options = ("-r", "-z", "--name-status", "--find-renames", "--diff-filter=R")
    fields = uncommitted.ask(root, ["diff-tree", *options, old, new, "--"]).split(b"\0")[:-1]
    paths = [*map(repo_paths.from_bytes, fields)]
    return dict(zip(paths[1::3], paths[2::3], strict=True))
