"""What the file system reports of a checkout. There is one implementation for Linux, and one for other systems."""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Protocol

from synapse_git.history.recording.checkout.working_tree import WorkingTree


class FileEvents(Protocol):
    """``ordered``: `take` has everything that was written before it was called. ``problem``: why events are missing."""

    ordered: bool
    problem: str

    def wait_for_watches(self, timeout_s: float) -> None:
        """Wait while the watches are being set, which takes seconds in a large checkout. Until then `take` is None."""

    def is_only_deleting(self) -> bool:
        """Are many files being deleted right now, with no other change since the last `take`?"""

    def take(self) -> set[str] | None:
        """The paths that were touched since the last call; None if that is unknown, so that a scan is needed."""

    def is_quiet(self) -> bool:
        """Is it certain that nothing was written since the last `take`?"""

    def head_moved(self, head: str) -> None:
        """A directory that was left out may have tracked files now."""

    def rules_changed(self) -> None:
        """A directory that was left out may not be ignored any more."""

    def close(self) -> None: ...


def watch(tree: WorkingTree, scratch: str, wake: Callable[[], None]) -> FileEvents:
    """Start to watch in the background. ``scratch``: a private directory; ``wake`` is called when there is news."""
    if sys.platform == "linux":
        from synapse_hub.watch.inotify_events import InotifyEvents

        return InotifyEvents(tree, wake)
    else:  # noqa: RET505 - mypy skips only a branch of a platform check
        from synapse_hub.watch.marker_events import MarkerEvents

        return MarkerEvents(tree.root, scratch, wake)
