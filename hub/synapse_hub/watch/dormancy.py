"""Stop watching worktrees that nobody uses, and resume when they are needed.

A worktree that is not watched is "dormant", and has no `WatchedCheckout`. Asking the repository for its
`WatchedCheckout` wakes the worktree. The first "sync", which records all changes up to that moment in the edit history,
then scans all files. So a check never relies on what was recorded before the worktree became dormant. Dormant worktrees
are also "inspected" periodically, to find changed files.
"""

import logging
import math
import os
import threading
import time
from collections.abc import Collection, Iterator
from contextlib import AbstractContextManager, closing, suppress
from dataclasses import dataclass
from typing import Protocol

from synapse_git.base import files, repo_paths
from synapse_git.base.errors import SynapseError
from synapse_git.history.recording.calls import Calls
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage import selection, worktree_tips
from synapse_git.history.storage.store import FileSet, Store
from synapse_git.repo import checkout, checkout_ids, refs, unused_worktrees
from synapse_git.repo.git_objects import GitObjects
from synapse_hub.watch.watched_checkout import WatchedCheckout

# A worktree stays watched for this long after it was last requested, or last had a session, a claim or uncommitted
# changes.
AWAKE_S = 3600.0
# Less than an hour, because the inspections of many large worktrees take minutes.
INSPECT_EVERY_S = 2700.0
# After each inspection the thread sleeps this many times as long as the inspection took, up to `_MAX_REST_S`. The aim
# is to work at most a fifth of the time.
_REST_FACTOR = 4
_MAX_REST_S = 3.0

log = logging.getLogger("synapse_hub")


class WatchedRepository(Protocol):
    """What `Dormancy` needs of a `RepositoryHistory`."""

    store: Store
    calls: Calls

    def checkouts(self) -> list[WatchedCheckout]: ...

    def watcher_at(self, root: str, git_dir: str) -> WatchedCheckout: ...

    def with_submodules(self, one: WatchedCheckout) -> Iterator[WatchedCheckout]: ...

    def drop(self, one: WatchedCheckout) -> None: ...

    def publish(self, checkout: WatchedCheckout) -> bool: ...


@dataclass
class _DormantWorktree:
    """A worktree that is not being watched.

    Attributes:
        root: its top directory, with symlinks resolved.
        git_stamp: the mtime of its git dir.
        inspected_at: the Unix time of its last inspection.
    """

    root: str
    git_stamp: float
    inspected_at: float = 0.0

    @property
    def is_due(self) -> bool:
        return abs(time.time() - self.inspected_at) > INSPECT_EVERY_S


class Dormancy:
    """Tracks which worktrees of one repository are dormant. Thread-safe.

    ``lock`` is the lock that guards the repository's list of watched checkouts. It is held while a worktree moves
    between that list and the list of dormant worktrees.
    """

    def __init__(self, repository: WatchedRepository, lock: AbstractContextManager[object]) -> None:
        self._repository = repository
        self._lock = lock
        # By git dir.
        self._dormant: dict[str, _DormantWorktree] = {}
        self._known_git_dirs: set[str] = set()
        # The monotonic time at which each worktree was last used, by root.
        self._used_at: dict[str, float] = {}
        self._closed = threading.Event()

    def close(self) -> None:
        self._closed.set()

    def note_use(self, root: str) -> None:
        """Keep the worktree at ``root`` from falling dormant. Takes no lock, so the event loop may call it."""
        self._used_at[root] = time.monotonic()

    def is_inspection_due(self) -> bool:
        """Return true if a dormant worktree is due for inspection. This takes no lock and does no disk I/O."""
        return any(worktree.is_due for worktree in self._dormant.copy().values())

    def without_dormant(self, git_dirs: Collection[str]) -> list[str]:
        """Return the ``git_dirs`` that are not dormant. Only git dirs that are seen for the first time are read."""
        if not self._known_git_dirs.issuperset(git_dirs):
            self._classify_new(git_dirs)
        return [git_dir for git_dir in git_dirs if git_dir not in self._dormant]

    # ---- waking ----

    def poll_git(self) -> None:
        """Wake the worktrees that are gone, or in which Git has done something. This costs two `stat`s per worktree."""
        for git_dir, worktree in self._dormant.copy().items():
            if not os.path.lexists(f"{worktree.root}/.git"):
                self._wake(worktree.root, git_dir)
                continue
            git_stamp = files.written_at(git_dir)
            if git_stamp == worktree.git_stamp:
                continue
            worktree.git_stamp = git_stamp
            # The git dir is gone, so Git has forgotten the worktree. Make its inspection due at once.
            if not git_stamp:
                worktree.inspected_at = 0.0
            # A worktree is "unused" if Git has done nothing in it for three days, and no operation is unfinished.
            elif not unused_worktrees.is_unused(git_dir):
                self.forget(worktree.root, git_dir)

    def wake(self, paths: Collection[str], folders: Collection[str] = ()) -> bool:
        """Wake the worktrees that contain one of ``paths``, or lie in one of ``folders``.

        Return true if there were any.

        All paths must be absolute, with symlinks resolved. The repository's next sync begins to watch the worktrees.
        """
        ancestors = {*repo_paths.upwards(path) for path in paths}
        prefixes = tuple(os.path.join(folder, "") for folder in folders)
        has_woken = False
        for git_dir, worktree in self._dormant.copy().items():
            if worktree.root in ancestors or f"{worktree.root}/".startswith(prefixes):
                self.note_use(worktree.root)
                self._wake(worktree.root, git_dir)
                has_woken = True
        return has_woken

    def _wake(self, root: str, git_dir: str) -> None:
        if self._is_deleted_with_files(root, git_dir):
            # The next sync would not discover a deleted worktree. It records the worktree's files as lost only if a
            # watcher exists, so create one.
            self._repository.watcher_at(root, git_dir)
        self.forget(root, git_dir)

    def _is_deleted_with_files(self, root: str, git_dir: str) -> bool:
        """Return true if the worktree was deleted, but the history still lists files in it, such as ``.env``."""
        if os.path.lexists(f"{root}/.git") or _was_moved(root, git_dir):
            return False
        store = self._repository.store
        known = store.worktree_at(root)
        return bool(known and store.paths(known.id))

    def forget(self, root: str, git_dir: str) -> None:
        """Stop treating the worktree as dormant. Its git dir is matched too, since a move changes its root."""
        with self._lock:
            for known, worktree in self._dormant.copy().items():
                if known == git_dir or worktree.root == root:
                    del self._dormant[known]

    # ---- falling dormant ----

    def _classify_new(self, git_dirs: Collection[str]) -> None:
        """Make each newly seen worktree dormant if it is already unused, so that no watch is ever set up for it.

        Its first inspection is due at once.
        """
        new = [git_dir for git_dir in git_dirs if git_dir not in self._known_git_dirs]
        for git_dir in new:
            git_stamp = files.written_at(git_dir)
            if not unused_worktrees.is_unused(git_dir):
                continue
            with suppress(OSError):
                root = os.path.realpath(checkout.linked(git_dir))
                # A scratch worktree is one in which `doctor` makes a test commit.
                if not selection.is_scratch(root) and not self._has_recorded_work(root):
                    self._add_unless_watched(git_dir, _DormantWorktree(root, git_stamp))
        self._known_git_dirs.update(new)

    def _add_unless_watched(self, git_dir: str, worktree: _DormantWorktree) -> None:
        with self._lock:
            is_watched = any(watched.root == worktree.root for watched in self._repository.checkouts())
            if not is_watched and not self._is_in_use(worktree.root):
                self._dormant.setdefault(git_dir, worktree)

    def retire_unused(self) -> None:
        """Stop watching the worktrees that are no longer used.

        Each of them is inspected right afterwards, to find any edit that was made just as its watch ended.
        """
        for watched in self._repository.checkouts():
            if watched.recorder.tree.git_dir in self._known_git_dirs:
                self._retire(watched, inspected_at=0.0)
        for root in self._used_at.copy():
            if not os.path.lexists(root):
                self._used_at.pop(root, None)

    def _retire(self, top: WatchedCheckout, inspected_at: float) -> None:
        """Make a worktree dormant with its submodules, unless it is in use or something is left to record."""
        git_dir = top.recorder.tree.git_dir
        git_stamp = files.written_at(git_dir)
        if not unused_worktrees.is_unused(git_dir) or not top.recorder.tree.exists():
            return
        group = list(self._repository.with_submodules(top))
        if any(self._has_recorded_work(watched.root) for watched in group):
            self.note_use(top.root)
            return
        if not all(map(_is_up_to_date, group)) or self._has_open_call(top.root):
            return
        for watched in group:
            # Note in the history that the recording has gone on until now.
            watched.heartbeat()
        # A hook calls `note_use` before it asks for the watcher. Checking for use under the lock therefore ensures that
        # a hook never gets a watcher that is being closed.
        with self._lock:
            if self._is_in_use(top.root):
                return
            for watched in group:
                self._repository.drop(watched)
            self._dormant[git_dir] = _DormantWorktree(top.root, git_stamp, inspected_at)

    def _is_in_use(self, root: str) -> bool:
        return self._used_at.get(root, -math.inf) > time.monotonic() - AWAKE_S

    def _has_recorded_work(self, root: str) -> bool:
        """Return true if the history shows uncommitted changes for the worktree, in its files or in the stash.

        Stashed changes count because only a watched checkout notices when their stash entry is dropped.
        """
        store = self._repository.store
        known = store.worktree_at(root)
        if known is None:
            return False
        return bool(store.paths(known.id, FileSet.NOT_IGNORED)) or known.id in store.stashes_with_work()

    def _has_open_call(self, root: str) -> bool:
        """Return true if an agent's unfinished tool call runs in the worktree."""
        calls = self._repository.calls.open()
        return any(call.scope and os.fsencode(root) in call.scope.roots for call in calls)

    # ---- finding changes ----

    def inspect_due(self) -> None:
        """Look for changes in the dormant worktrees, one after the other. This can take minutes."""
        for git_dir, worktree in self._dormant.copy().items():
            if not worktree.is_due or git_dir not in self._dormant:
                continue
            began = time.monotonic()
            worktree.inspected_at = time.time()
            try:
                self._inspect(worktree.root, git_dir)
            except (SynapseError, OSError) as error:
                if not self._closed.is_set():
                    log.warning("cannot look for changes in %s: %s", worktree.root, error)
            if self._closed.wait(min(_REST_FACTOR * (time.monotonic() - began), _MAX_REST_S)):
                return

    def _inspect(self, root: str, git_dir: str) -> None:
        store = self._repository.store
        if _is_still_at(root, git_dir):
            if not _confirm_unchanged(store, root, git_dir):
                self._record(root, git_dir)
            return
        if self._is_deleted_with_files(root, git_dir):
            self._record(root, git_dir)
        else:
            self.forget(root, git_dir)

    def _record(self, root: str, git_dir: str) -> None:
        """Wake the worktree and record its changes. It becomes dormant again if only ignored files have changed."""
        group = list(self._repository.with_submodules(self._repository.watcher_at(root, git_dir)))
        try:
            for watched in group:
                watched.sync()
                # Remember HEAD, in case the worktree is removed.
                watched.note_tip()
                self._repository.publish(watched)
            self._retire(group[0], inspected_at=time.time())
        finally:
            if self._closed.is_set():  # the repository may have closed its watchers before these were made
                for watched in group:
                    watched.close()


def _is_up_to_date(watched: WatchedCheckout) -> bool:
    """Return true if the checkout has been scanned, and all its changes have been copied and published."""
    return bool(watched.synced_at) and not watched.edits and not watched.recorder.due()


def _is_still_at(root: str, git_dir: str) -> bool:
    """Return true if the worktree that belongs to ``git_dir`` is still at ``root``."""
    with suppress(OSError):
        return os.path.samefile(checkout.at(root), git_dir)
    return False


def _was_moved(root: str, git_dir: str) -> bool:
    with suppress(OSError):
        return os.path.realpath(checkout.linked(git_dir)) != root
    return False


def _confirm_unchanged(store: Store, root: str, git_dir: str) -> bool:
    """Return true if the worktree certainly matches what the history has recorded.

    In that case, also note this in the history, so that the worktree's records do not expire.
    """
    with closing(GitObjects(checkout.shared(git_dir))) as objects:
        tree = WorkingTree(root, git_dir, objects)
        if tree.submodules():  # a scan does not look into them
            return False
        differing, ignored = tree.scan()
    if differing:
        return False
    identity = checkout_ids.lookup(git_dir, "worktree")
    known = store.worktree(root, identity and f"wt:{identity}")
    states = store.files(known.id)
    head = refs.head(git_dir)
    # No file differs from HEAD, so the history should list exactly the ignored files.
    if known.head not in ("", head) or ignored != states.keys():
        return False
    for path, state in states.items():
        # A stamp is "settled" if the file was old enough that any later write must change its `stat`.
        if not state.stamp.settled or _changed_ns(tree.full(path)) != state.stamp.changed_ns:
            return False
    store.synced(known.id, head)
    worktree_tips.note(store, root, git_dir)
    return True


def _changed_ns(path: str) -> int:
    status = files.stat_or_none(path, follow_symlinks=False)
    return status.st_ctime_ns if status else 0
