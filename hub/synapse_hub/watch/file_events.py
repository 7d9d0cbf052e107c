"""The interface for file system events in a checkout. Linux has one implementation, and other systems another."""

import sys
from collections.abc import Callable
from typing import Protocol

from synapse_git.history.recording.checkout.working_tree import WorkingTree
lazy from synapse_hub.watch.inotify_events import InotifyEvents
lazy from synapse_hub.watch.marker_events import MarkerEvents


class FileEvents(Protocol):
    """A source of events about changed files in one checkout.

    Attributes:
        ordered: true if `take` is guaranteed to report everything that was written before it was called.
        problem: why events are missing, or ''.
    """

    ordered: bool
    problem: str

    def wait_for_watches(self, timeout_s: float) -> None:
        """Wait for the watches to be set up, which takes seconds in a large checkout. Until then `take` gives None."""

    def is_only_deleting(self) -> bool:
        """Return true if many files are being deleted right now, and nothing else has changed since the last `take`."""

    def take(self) -> set[str] | None:
        """Return the paths touched since the last call, or None if they are unknown and the caller has to scan."""

    def is_quiet(self) -> bool:
        """Return true if it is certain that nothing was written since the last `take`."""

    def head_moved(self, head: str) -> None:
        """Handle a move of HEAD, after which an unwatched directory may contain tracked files."""

    def rules_changed(self) -> None:
        """Handle a change of the ignore rules, after which an unwatched directory may no longer be ignored."""

    def close(self) -> None: ...


def watch(tree: WorkingTree, scratch: str, wake: Callable[[], None]) -> FileEvents:
    """Start to watch ``tree`` in the background.

    Args:
        scratch: a private directory for temporary files.
        wake: called when there are new events, or when the state of the watch has changed.
    """
    if sys.platform == "linux":
        return InotifyEvents(tree, wake)
    else:  # noqa: RET505 - mypy skips only a branch of a platform check
        return MarkerEvents(tree.root, scratch, wake)
