"""Delay bookkeeping until an answer has really reached its hook.

A hook may be killed before it reads its answer. If the hub had already marked the notices in that answer as delivered,
the agent would never see them. So code registers such updates with `current().on_delivery`, and they only run after the
delivery.
"""

import logging
import os
import threading
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from contextvars import ContextVar

from synapse_git.base import processes

log = logging.getLogger("synapse_hub")


class Receipt:
    """The actions to run once one answer is delivered. If it is never delivered, nothing has to be rolled back.

    ``arrived_at`` is when the hook's request arrived, in Unix seconds.
    """

    def __init__(self) -> None:
        self.arrived_at = time.time()
        self._actions: list[Callable[[], object]] = []
        self._hook_pid = 0
        self._is_cancelled = False
        self._lock = threading.Lock()
        self._settled = threading.Event()

    def watch(self, hook_pid: int, parent_pid: int) -> None:
        """Remember the hook's PID for `check_hook`.

        A successful write does not prove that the hook is alive. If it is killed, its children keep the pipe or the
        socket open.
        """
        # If neither process is visible, they may be in another PID namespace, where the hub cannot watch them.
        if _exists(hook_pid) or _exists(parent_pid):
            self._hook_pid = hook_pid

    def on_delivery(self, action: Callable[[], object]) -> None:
        """Run ``action`` once the hook has the answer."""
        self._actions.append(action)

    def cancel(self) -> None:
        """Drop the actions, because the agent may never read this answer even if it is sent."""
        self._is_cancelled = True
        self._settled.set()

    def has_actions(self) -> bool:
        """Return true if any action is waiting for the delivery."""
        return bool(self._actions) and not self._is_cancelled

    def check_hook(self, *, is_last_attempt: bool = False) -> None:
        """Cancel the receipt if the hook has died.

        Call this just before sending the answer. Afterwards is too late, since a hook exits once it has its answer.

        A hook that has given up on the pipe asks again on the socket, which is the last attempt. The pipe's thread may
        get here only after the hook has that answer and has exited. So nothing is checked after the last attempt.
        """
        with self._lock:
            if self.has_actions() and self._hook_pid and not processes.is_running(self._hook_pid, ""):
                self.cancel()
            if is_last_attempt:
                self._hook_pid = 0

    def close(self, *, delivered: bool) -> None:
        """Finish one attempt to send the answer, and run the actions if it was ``delivered``.

        A failed attempt keeps the actions. After a failure on the pipe, the hook may still get the answer on the
        socket.
        """
        with self._lock:
            while delivered and self.has_actions():
                try:
                    self._actions[0]()
                except Exception:
                    log.exception("a delivered notice was not recorded, and may be repeated")
                # Remove the action only after it has run. The handler of the socket cancels a receipt that has no
                # actions.
                del self._actions[0]
            if not self.has_actions():
                self._settled.set()

    def wait(self, timeout_s: float) -> None:
        """Wait until the actions have run, the receipt is cancelled, or it is closed without any actions."""
        self._settled.wait(timeout_s)


def _exists(pid: int) -> bool:
    """Return true if the process exists and belongs to this user."""
    if pid <= 1:
        return False
    try:
        os.kill(pid, 0)
    except OSError, OverflowError:
        return False
    return True


_current: ContextVar[Receipt | None] = ContextVar("receipt", default=None)


def using(receipt: Receipt) -> AbstractContextManager[object]:
    """Make ``receipt`` the `current` one of this thread."""
    return _current.set(receipt)


def current() -> Receipt:
    """Return the receipt for the hook that this thread is answering.

    Outside of a hook, return a new receipt that is never delivered.
    """
    return _current.get() or Receipt()
