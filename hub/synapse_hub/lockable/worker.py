"""Run the passes of one project in a thread, one at a time. Start at `Worker.wake`.

A wake during a pass causes one more pass. A pass that finds nothing changed starts no process.
"""

import logging
import threading
import time
from collections.abc import Callable, Collection, Sequence

from synapse_git.base.errors import SynapseError
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.hints import Hints
from synapse_hub.threads import in_background

THOROUGH_EVERY_S = 300.0
"""How often Git is asked about all files, which finds the saves that the watcher has missed."""
# In a huge project, thorough passes take at most this share of the time, and so do the retries of a failed pass.
_THOROUGH_SHARE = 1 / 500
_RETRY_SHARE = 1 / 10
# How long an announced edit keeps its file if no hook reports its end. The user may have to approve the edit first.
_ANNOUNCED_S = 600.0

log = logging.getLogger("synapse_hub")


class Worker:
    """Collects hints, and passes them to ``reconcile``, which is `ProjectReconciler.reconcile`. Thread-safe."""

    def __init__(self, reconcile: Callable[[Hints, Callable[[], None]], bool]) -> None:
        self._reconcile = reconcile
        self._changed = threading.Condition()
        self._saved: dict[str, set[str]] = {}
        self._by_agents: dict[str, set[str]] = {}
        self._announced: list[UnmergedChange] = []
        self._committing: dict[str, Sequence[FileVersion]] = {}
        self._is_running = False
        # Wakes are numbered. These are the last wake, and the last ones that a pass has protected and finished.
        self._woken = self._protected = self._finished = 0
        # By the monotonic clock.
        self._thorough_at = self._retry_at = 0.0
        self._last_error: str | None = None

    @property
    def has_failed(self) -> bool:
        """Whether the last pass has raised an error."""
        return self._last_error is not None

    def note_saved(self, git_dir: str, paths: Collection[str], by_agents: Collection[str] = ()) -> None:
        with self._changed:
            self._saved.setdefault(git_dir, set()).update(paths)
            if by_agents:
                self._by_agents.setdefault(git_dir, set()).update(by_agents)

    def note_commit(self, git_dir: str, files: Sequence[FileVersion]) -> None:
        with self._changed:
            self._committing[git_dir] = files

    def announce(self, changes: Collection[UnmergedChange]) -> None:
        with self._changed:
            self._announced = [*self._announced, *changes]

    def end_edit(self, git_dir: str, paths: Collection[str], *, was_made: bool) -> None:
        """Drop the announced changes of these `ClaimPath`s. The same pass looks at their files, so none is free."""
        with self._changed:
            over = [one for one in self._announced if one.place.git_dir == git_dir and one.path in paths]
            if over:
                self._announced = [change for change in self._announced if change not in over]
                files = [change.git_path for change in over]
                self.note_saved(git_dir, files, by_agents=files if was_made else ())
                self.wake()

    def note_missed_saves(self) -> None:
        """Make the next pass a thorough one."""
        with self._changed:
            self._thorough_at = 0.0

    def poll(self) -> None:
        """Wake the worker, unless a slow pass has failed just now."""
        if time.monotonic() >= self._retry_at:
            self.wake()

    def wake(self) -> int:
        """Have a pass start soon, and return the number of this wake."""
        with self._changed:
            self._woken += 1
            if not self._is_running:
                self._is_running = True
                in_background(self._run)
            return self._woken

    def wait_until_protected(self, timeout_s: float) -> bool:
        """Wake the worker, and wait until it has claimed the files and shown the alerts. Return false if it is late."""
        number = self.wake()
        with self._changed:
            return self._changed.wait_for(lambda: self._protected >= number, timeout_s)

    def wait_until_finished(self, timeout_s: float) -> bool:
        """Wake the worker, and wait for the end of a whole pass. Return false if it is late."""
        number = self.wake()
        with self._changed:
            return self._changed.wait_for(lambda: self._finished >= number, timeout_s)

    def _run(self) -> None:
        while True:
            with self._changed:
                if self._finished == self._woken:
                    self._is_running = False
                    return
                number, began = self._woken, time.monotonic()
                self._announced = [one for one in self._announced if one.made_at > time.time() - _ANNOUNCED_S]
                hints = Hints(
                    self._saved, self._by_agents, self._announced, self._committing, began >= self._thorough_at
                )
                self._saved, self._by_agents, self._committing = {}, {}, {}
                if hints.is_thorough:
                    self._thorough_at = began + THOROUGH_EVERY_S
            began_cpu_s = time.thread_time()
            is_done = self._pass(hints, number)
            with self._changed:
                now = time.monotonic()
                self._retry_at = 0.0 if is_done else now + (time.thread_time() - began_cpu_s) / _RETRY_SHARE
                if hints.is_thorough and self._thorough_at:
                    self._thorough_at = max(self._thorough_at, now + (now - began) / _THOROUGH_SHARE)
                self._protected = self._finished = number
                self._changed.notify_all()

    def _pass(self, hints: Hints, number: int) -> bool:
        def on_protected() -> None:
            with self._changed:
                self._protected = number
                self._changed.notify_all()

        try:
            is_done = self._reconcile(hints, on_protected)
        except Exception as error:
            if str(error) != self._last_error:
                is_bug = not isinstance(error, SynapseError | OSError)
                log.warning("the lockable files are not reconciled yet: %r", error, exc_info=is_bug)
            self._last_error = str(error)
            for git_dir, paths in hints.saved.items():
                self.note_saved(git_dir, paths, hints.by_agents.get(git_dir, ()))
            return False
        self._last_error = None
        return is_done
