"""File events from watchfiles, which uses FSEvents on macOS.

A sync point writes a marker file into a watched directory and waits for its event, as Watchman does. FSEvents can
deliver an earlier event after the marker's, so calls that discard or commit scan as well.
"""

from __future__ import annotations

import itertools
import logging
import os
import sys
import threading
import unicodedata
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress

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
    """See `FileEvents`."""

    ordered = False

    def __init__(self, root: str, scratch: str, wake: Callable[[], None]) -> None:
        self.problem = ""
        self._root = os.path.realpath(root)
        self._markers = os.path.realpath(scratch)
        self._own_directories = own_directories.beneath(root, os.environ)
        self._wake = wake
        self._news = threading.Condition()
        self._closed = threading.Event()
        # Ends the present watch. Unless `_closed` is set too, another one begins.
        self._stop = threading.Event()
        self._root_inode = 0
        self._awaited = ""
        self._running = False
        self._touched: set[str] | None = None
        threading.Thread(target=self._run, daemon=True).start()

    def wait_for_watches(self, timeout_s: float) -> None:
        """One watch covers the whole checkout."""

    def is_only_deleting(self) -> bool:
        """The kinds of events are not told apart."""
        return False

    def take(self) -> set[str] | None:
        """For one thread at a time."""
        with self._news:
            if self._running and inode(self._root) != self._root_inode:
                self._running = False
                self._stop.set()
            arrived = self._running and self._send_marker()
            touched, self._touched = self._touched, set() if arrived else None
        return touched if arrived else None

    def is_quiet(self) -> bool:
        """An event may still be on its way."""
        return False

    def head_moved(self, head: str) -> None:
        """No directory is left out."""

    def rules_changed(self) -> None:
        """No directory is left out."""

    def close(self) -> None:
        self._closed.set()
        self._stop.set()

    def _send_marker(self) -> bool:
        self._awaited = f"marker-{os.getpid()}-{next(_numbers)}"
        marker = f"{self._markers}/{self._awaited}"
        try:
            os.close(files.private(marker, os.O_WRONLY | os.O_CREAT))
        except OSError:
            return False
        arrived = self._news.wait_for(lambda: not self._awaited, _MARKER_WAIT_S)
        with suppress(OSError):
            os.unlink(marker)
        return arrived

    def _run(self) -> None:
        import watchfiles

        logging.getLogger("watchfiles").setLevel(logging.WARNING)  # or it logs every batch
        while True:
            self._stop.clear()
            if self._closed.is_set():
                return
            try:
                os.makedirs(self._markers, mode=0o700, exist_ok=True)
                with self._news:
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
            except (OSError, RuntimeError, UnicodeError) as error:  # it gives up at a name that is not UTF-8
                with self._news:
                    self._running, self._touched, self.problem = False, None, str(error)
                self._wake()
                self._closed.wait(_RETRY_S)

    def _receive(self, batch: set[str]) -> None:
        reported = inside(self._root, batch)
        paths = {path for path in reported if self._own_directories.isdisjoint(repo_paths.upwards(path))}
        rules_changed = any(os.path.basename(path) == ".gitignore" for path in paths)
        with self._news:
            if len(paths) > _BURST or rules_changed or "" in paths:
                self._touched = None
            elif self._touched is not None:
                self._touched |= paths
            if self._awaited in map(os.path.basename, batch):
                self._awaited = ""
                self._news.notify_all()
        if paths:
            self._wake()


def inside(root: str, reported: Iterable[str]) -> Iterator[str]:
    """Those of the absolute paths that lie in the checkout at ``root``, as Git calls them; '' for the root itself.

    The ``.git`` of a nested repository stands for its directory, whose files come or go with it.
    FSEvents spells the root as the disk does, which may differ from ours in letter case and in the form of accents.
    """
    depth = root.count("/") + 1
    for full in reported:
        parts = full.split("/")
        if parts[-1] == ".git" and len(parts) > depth + 1:
            del parts[-1]
        if _folded("/".join(parts[:depth])) == _folded(root) and ".git" not in parts[depth:]:
            path = repo_paths.from_bytes(os.fsencode("/".join(parts[depth:])))
            # Git on macOS composes accents, whichever form the file system reports.
            yield unicodedata.normalize("NFC", path) if sys.platform == "darwin" else path


def _folded(path: str) -> str:
    return repo_paths.fold(path, case=True, compose=True)
