"""The command of ``with``, run below a supervisor process. The lock belongs to the supervisor's PID.

If the command is stopped, the supervisor ends its workers and outlives them, so the next holder never runs beside
them. A process group would be simpler, but would take the terminal away from the command or from its pipeline.
"""

from __future__ import annotations

import os
import signal
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, NoReturn

from synapse_git.cli.common import output

if TYPE_CHECKING:
    import psutil

# Options of Linux's prctl.
_SET_PDEATHSIG = 1
_SET_CHILD_SUBREAPER = 36
_NOT_STARTED = 127
_SIGNALLED = 128
_FORWARDED = (signal.SIGTERM, signal.SIGHUP)
# The terminal sends these to the command as well.
_FROM_TERMINAL = (signal.SIGINT, signal.SIGQUIT)
_STOPS = (*_FORWARDED, *_FROM_TERMINAL)
_POLL_S = 0.05
_SILENT_S = 2.0


class LockedCommand:
    """A command that waits for `run`. ``pid``: its supervisor, which exits if this process does so first."""

    def __init__(self, words: Sequence[str]) -> None:
        ready, self._go = os.pipe()
        parent = os.getpid()
        self.pid = os.fork()
        if self.pid:
            os.close(ready)
            return
        status = _NOT_STARTED
        try:
            os.close(self._go)
            _prctl(_SET_PDEATHSIG, signal.SIGTERM)
            if os.read(ready, 1) and os.getppid() == parent:
                status = _Supervisor(words).wait()
        except OSError as error:
            _report_failure(words, error)
        finally:
            os._exit(status)

    def run(self) -> int:
        """Start the command, pass signals on to it, and return its exit status as a shell would."""
        for number in _FROM_TERMINAL:
            signal.signal(number, signal.SIG_IGN)
        for number in _FORWARDED:
            signal.signal(number, lambda number, _: _send(self.pid, number))
        with suppress(BrokenPipeError):  # it was killed before it began
            os.write(self._go, b"1")
        return _exit_status(os.waitpid(self.pid, 0)[1])


class _Supervisor:
    """Starts the command as a child of this process, which on Linux also adopts the command's orphans."""

    def __init__(self, words: Sequence[str]) -> None:
        self._workers: set[psutil.Process] = set()
        self._is_stopped = False
        _prctl(_SET_CHILD_SUBREAPER, 1)
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, _STOPS)
        self._command = os.fork()
        if not self._command:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
            _execute(words)
        for number in _STOPS:
            signal.signal(number, self._stop)
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def wait(self) -> int:
        """The command's exit status. One that ends by itself may leave a server running on purpose."""
        pid, status = os.wait()
        while pid != self._command:
            pid, status = os.wait()
        signal.pthread_sigmask(signal.SIG_BLOCK, _STOPS)
        if self._is_stopped or os.WIFSIGNALED(status):
            self._end_workers()
        return _exit_status(status)

    def _stop(self, number: int, _frame: object) -> None:
        if not self._is_stopped:
            self._is_stopped = True
            self._find_workers()  # on macOS, they cannot be found once the command has exited
        if number in _FORWARDED:
            _send(self._command, number)

    def _end_workers(self) -> None:
        for pid in self._find_workers():
            _send(pid, signal.SIGTERM)
        report_at = time.monotonic() + _SILENT_S
        while pids := self._find_workers():
            if time.monotonic() > report_at:
                listed = " ".join(map(str, pids))
                output.message(f"synapse-git: the lock is held until its workers exit. To end them: kill -9 {listed}")
                report_at = float("inf")
            time.sleep(_POLL_S)

    def _find_workers(self) -> list[int]:
        """Remember the command's descendants, and return the PIDs of those that still run."""
        import psutil  # slow to load, and only a stop needs it

        with suppress(psutil.Error, OSError):  # a sandbox may hide the process table
            for child in psutil.Process().children():
                # An orphan with a session of its own is a daemon, such as a hub.
                if child.pid == self._command or _shares_session(child.pid):
                    self._workers.add(child)
        for worker in list(self._workers):
            with suppress(psutil.Error, OSError):
                self._workers.update(worker.children(recursive=True))
        running = set()
        for worker in self._workers:
            with suppress(psutil.Error):
                if worker.is_running() and worker.status() != psutil.STATUS_ZOMBIE:
                    running.add(worker)
        self._workers = running
        return sorted(worker.pid for worker in running)


def _execute(words: Sequence[str]) -> NoReturn:
    try:
        _prctl(_SET_PDEATHSIG, signal.SIGTERM)
        for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them
            signal.signal(number, signal.SIG_DFL)
        os.execvp(words[0], list(words))  # noqa: S606 - it is what was typed
    except OSError as error:
        _report_failure(words, error)
    finally:
        os._exit(_NOT_STARTED)


def _report_failure(words: Sequence[str], error: OSError) -> None:
    output.message(f"synapse-git: cannot run {words[0]}: {error.strerror}")


def _shares_session(pid: int) -> bool:
    with suppress(OSError):
        return os.getsid(pid) == os.getsid(0)
    return False


def _send(pid: int, number: int) -> None:
    with suppress(ProcessLookupError, PermissionError):
        os.kill(pid, number)


def _prctl(option: int, value: int) -> None:
    if sys.platform == "linux":
        import ctypes

        ctypes.CDLL(None).prctl(option, value)


def _exit_status(wait_status: int) -> int:
    status = os.waitstatus_to_exitcode(wait_status)
    return status if status >= 0 else _SIGNALLED - status
