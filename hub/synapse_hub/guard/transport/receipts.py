"""Find out whether an answer has reached its hook, and only then record what it said."""

from __future__ import annotations

import logging
import os
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from synapse_git.base import processes

log = logging.getLogger("synapse_hub")


class Receipt:
    """The actions that follow once one answer is delivered. If it never is, there is nothing to roll back.

    ``arrived_at``: when the hook's request came, in Unix seconds.
    """

    def __init__(self) -> None:
        self.arrived_at = time.time()
        self._actions: list[Callable[[], object]] = []
        self._hook_pid = 0
        self._is_cancelled = False
        self._lock = threading.Lock()
        self._settled = threading.Event()

    def watch(self, hook_pid: int, parent_pid: int) -> None:
        """Note the hook's process. If it is killed, its children keep the pipe or the socket open."""
        # If neither is there, they may be in another PID namespace.
        if _exists(hook_pid) or _exists(parent_pid):
            self._hook_pid = hook_pid

    def on_delivery(self, action: Callable[[], object]) -> None:
        """Run ``action`` once the hook has the answer."""
        self._actions.append(action)

    def cancel(self) -> None:
        """The agent may never read this answer, even if it is sent."""
        self._is_cancelled = True
        self._settled.set()

    def has_actions(self) -> bool:
        """Is anything waiting for the delivery?"""
        return bool(self._actions) and not self._is_cancelled

    def check_hook(self) -> None:
        """Cancel if the hook has died. Call it just before the answer is sent, since a hook exits once it has that."""
        if self.has_actions() and self._hook_pid and not processes.is_running(self._hook_pid, ""):
            self.cancel()

    def close(self, *, delivered: bool) -> None:
        """End one attempt to send the answer. After a failure on the pipe, the hook may still get it on the socket."""
        with self._lock:
            while delivered and self.has_actions():
                try:
                    self._actions[0]()
                except Exception:
                    log.exception("a delivered notice was not recorded, and may be repeated")
                del self._actions[0]  # not earlier: the socket's route cancels a receipt that has no actions
            if not self.has_actions():
                self._settled.set()

    def wait(self, timeout_s: float) -> None:
        """Wait until the answer is recorded, is cancelled, or turns out to have nothing to record."""
        self._settled.wait(timeout_s)


def _exists(pid: int) -> bool:
    """Is there such a process of this user's?"""
    if pid <= 1:
        return False
    try:
        os.kill(pid, 0)
    except (OSError, OverflowError):
        return False
    return True


_current: ContextVar[Receipt | None] = ContextVar("receipt", default=None)


@contextmanager
def using(receipt: Receipt) -> Iterator[None]:
    """Make ``receipt`` the `current` one of this thread."""
    token = _current.set(receipt)
    try:
        yield
    finally:
        _current.reset(token)


def current() -> Receipt:
    """The receipt for the hook that this thread answers. Outside of a hook, one that is never delivered."""
    return _current.get() or Receipt()
