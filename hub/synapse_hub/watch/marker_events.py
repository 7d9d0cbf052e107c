"""Get file events from watchfiles, which uses FSEvents on macOS.

Events arrive with a delay. To catch up, `MarkerEvents.take` writes a marker file into a watched directory and waits for
the marker's event, as Watchman does. FSEvents can still deliver an earlier event after the marker's. So for a tool call
that discards or commits changes, the hub also scans the checkout.
"""

import itertools
import logging
import os
import sys
import threading
import unicodedata
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress

lazy import watchfiles

from synapse_git.base import files, repo_paths
from synapse_git.history.storage import own_directories
from synapse_hub.watch.root_inode import inode

# watchfiles polls its own queue this often.
_STEP_MS = 20
_MARKER_WAIT_S = 0.5
# A burst of this size may have overflowed the system's queue, which watchfiles does not report.
_BURST = 2000
_RETRY_S = 5.0

_numbers = itertools.count()


class MarkerEvents:
    """The implementation of `FileEvents` for systems other than Linux. That protocol documents the public methods."""

    ordered = False

    def __init__(self, root: str, scratch: str, wake: Callable[[], None]) -> None:
        self.problem = ""
        self._root = os.path.realpath(root)
        self._markers = os.path.realpath(scratch)
        # The directories of synapse-git and of Jujutsu in the checkout. Their events are dropped.
        self._own_directories = own_directories.beneath(root, os.environ)
        self._wake = wake
        self._condition = threading.Condition()
        self._closed = threading.Event()
        # Ends the present watch. Unless `_closed` is set too, another one begins.
        self._stop = threading.Event()
        self._root_inode = 0
        self._awaited_marker = ""
        self._running = False
        self._touched: set[str] | None = None
        threading.Thread(target=self._run, daemon=True).start()

    def wait_for_watches(self, timeout_s: float) -> None:
        """Return at once, because a single watch covers the whole checkout."""

    def is_only_deleting(self) -> bool:
        """Return false, because this class does not distinguish deletions from other events."""
        return False

    def take(self) -> set[str] | None:
        """Return the paths touched since the last call, or None if unknown. Call it from one thread at a time."""
        with self._condition:
            # The root directory was replaced, so begin a new watch.
            if self._running and inode(self._root) != self._root_inode:
                self._running = False
                self._stop.set()
            arrived = self._running and self._send_marker()
            touched, self._touched = self._touched, set() if arrived else None
        return touched if arrived else None

    def is_quiet(self) -> bool:
        """Return false, because an event may always still be on its way."""
        return False

    def head_moved(self, head: str) -> None:
        """Do nothing, because all directories are watched already."""

    def rules_changed(self) -> None:
        """Do nothing, because all directories are watched already."""

    def close(self) -> None:
        self._closed.set()
        self._stop.set()

    def _send_marker(self) -> bool:
        """Write a marker file and wait for its event. Return true if the event arrived in time."""
        self._awaited_marker = f"marker-{os.getpid()}-{next(_numbers)}"
        marker = f"{self._markers}/{self._awaited_marker}"
        try:
            os.close(files.private(marker, os.O_WRONLY | os.O_CREAT))
        except OSError:
            return False
        arrived = self._condition.wait_for(lambda: not self._awaited_marker, _MARKER_WAIT_S)
        with suppress(OSError):
            os.unlink(marker)
        return arrived

    def _run(self) -> None:
        logging.getLogger("watchfiles").setLevel(logging.WARNING)  # or it logs every batch
        while True:
            self._stop.clear()
            if self._closed.is_set():
                return
            try:
                os.makedirs(self._markers, mode=0o700, exist_ok=True)
                with self._condition:
                    self._root_inode = inode(self._root)
                    self._running, self._touched, self.problem = True, None, ""
                for batch in watchfiles.watch(
                    *(self._root, self._markers),
                    watch_filter=None,
                    debounce=1,
                    step=_STEP_MS,
                    stop_event=self._stop,
                    ignore_permission_denied=True,
                ):
                    self._receive({path for _, path in batch})
            except (OSError, RuntimeError, UnicodeError) as error:  # watchfiles fails on a non-UTF-8 name
                with self._condition:
                    self._running, self._touched, self.problem = False, None, str(error)
                self._wake()
                self._closed.wait(_RETRY_S)

    def _receive(self, batch: set[str]) -> None:
        reported = inside(self._root, batch)
        paths = {path for path in reported if self._own_directories.isdisjoint(repo_paths.upwards(path))}
        rules_changed = any(os.path.basename(path) == ".gitignore" for path in paths)
        with self._condition:
            if len(paths) > _BURST or rules_changed or "" in paths:
                self._touched = None
            elif self._touched is not None:
                self._touched |= paths
            if self._awaited_marker in map(os.path.basename, batch):
                self._awaited_marker = ""
                self._condition.notify_all()
        if paths:
            self._wake()


def inside(root: str, reported: Iterable[str]) -> Iterator[str]:
    """Yield the ``reported`` absolute paths that lie in the checkout at ``root``, in the form that Git uses.

    The root itself is yielded as ''. For the ``.git`` of a nested repository, its parent directory is yielded, because
    the files in that directory enter or leave the checkout when the ``.git`` disappears or appears.
    """
    depth = root.count("/") + 1
    for full in reported:
        parts = full.split("/")
        if parts[-1] == ".git" and len(parts) > depth + 1:
            del parts[-1]
        # FSEvents spells the root as it is on disk. That may differ from `root` in letter case and in the Unicode form
        # of accents.
        if repo_paths.fold("/".join(parts[:depth])) == repo_paths.fold(root) and ".git" not in parts[depth:]:
            path = repo_paths.from_bytes(os.fsencode("/".join(parts[depth:])))
            # Git on macOS composes accents, whichever form the file system reports.
            yield unicodedata.normalize("NFC", path) if sys.platform == "darwin" else path
