"""The fast way from a hook script to the hub: files and named pipes, which a shell can use without starting a program.

``pipes/`` in the state directory has numbered slots. A hook locks one by creating the file ``question`` in it. It
writes its request there, opens ``answer``, writes the slot's number to ``ring``, and reads up to a line with a single
dot. The hub then unlinks the request. An empty answer sends the hook to its slow path.
"""

from __future__ import annotations

import errno
import logging
import os
import shutil
import threading
import time
from collections.abc import Callable
from contextlib import suppress

from synapse_git.base import files, hub_process
from synapse_git.client import hook_protocol
from synapse_hub.guard.transport import receipts
from synapse_hub.guard.transport.receipts import Receipt

log = logging.getLogger("synapse_hub")

# Numbers of two digits: so each ring is three bytes.
PLACES = range(10, 42)
_RING_BYTES = 3
# Nobody reads the answer to an older question; a hook that was killed has left it.
_OLDEST_S = 30.0
# How long a hub that ends goes on answering.
_LAST_ANSWERS_S = 2.0


def remove_stale(state: str) -> None:
    """Remove the pipes of an earlier hub. Call it with the hub's lock held."""
    shutil.rmtree(hub_process.pipes_dir(state), ignore_errors=True)
    # Before 0.3.0 they were in hooks/. On macOS that is also where hook scripts are installed, which must stay.
    former = f"{state}/hooks"
    for number in PLACES:
        shutil.rmtree(f"{former}/{number}", ignore_errors=True)
    for name in ("ring", "pid"):
        with suppress(OSError):
            os.unlink(f"{former}/{name}")
    with suppress(OSError):
        os.rmdir(former)


class HookPipes:
    """``answer``: from what a hook says to what it is told, called in as many threads as hooks ask."""

    def __init__(self, directory: str, answer: Callable[[bytes], str]) -> None:
        self._directory = directory
        self._answer = answer
        self._busy: list[str] = []
        # By slot, the thread that is to answer there. Whoever takes it out prepares the slot for the next hook.
        self._answering: dict[str, int] = {}
        self._lock = threading.Lock()
        self._listeners: list[threading.Thread] = []
        self._closed = False

    def open(self) -> None:
        """Listen from now on. Raises: OSError."""
        os.makedirs(self._directory, mode=0o700)
        for number in PLACES:
            os.mkdir(f"{self._directory}/{number}")
            os.mkfifo(f"{self._directory}/{number}/answer", 0o600)
        os.mkfifo(self._directory + "/ring", 0o600)
        # Open for both, so that it does not end when a hook has written to it.
        ring = os.open(self._directory + "/ring", os.O_RDWR | os.O_CLOEXEC)
        self._add_listener(ring)
        self.announce()

    def announce(self) -> None:
        """Have hooks come here: they look whether the process lives whose number they find. Raises: OSError."""
        path = self._directory + "/pid"
        if not self._closed and not os.path.exists(path):
            files.write(path, b"%d\n" % os.getpid(), 0o600)
            with suppress(FileNotFoundError):
                os.unlink(self._directory + "/hung")  # a hook has renamed the PID file to this

    def close(self) -> None:
        """Answer what was asked; hooks that come from now on start another hub."""
        self._closed = True
        with suppress(OSError):
            os.unlink(self._directory + "/pid")
        patience = time.monotonic() + _LAST_ANSWERS_S
        while self._busy and time.monotonic() < patience:
            time.sleep(0.01)

    def free(self) -> None:
        """Take slots back from hooks that were killed before they rang, and from checks that hang."""
        for number in PLACES:
            place = f"{self._directory}/{number}"
            with suppress(OSError):
                if time.time() - os.stat(place + "/question").st_mtime <= _OLDEST_S:
                    continue
                if place not in self._busy or self._take_back(place, self._answering.get(place)):
                    _renew(place)

    def _take_back(self, place: str, thread: int | None) -> bool:
        with self._lock:
            is_answering = thread is not None and self._answering.get(place) == thread
            if is_answering:
                del self._answering[place]
            return is_answering

    def _listen(self, ring: int) -> None:
        while number := os.read(ring, _RING_BYTES):
            place = f"{self._directory}/{number.decode('ascii', 'replace').strip()}"
            self._busy.append(place)
            if len(self._busy) >= len(self._listeners):  # the disk that this one is about may never answer
                self._add_listener(ring)
            receipt = Receipt()
            try:
                with receipts.using(receipt):
                    self._exchange(place, receipt)
            except FileNotFoundError:
                pass  # the directory was taken away
            except Exception:
                log.exception("a bug in the answer to a hook")
            finally:
                receipt.close(delivered=False)
                self._busy.remove(place)

    def _add_listener(self, ring: int) -> None:
        self._listeners.append(thread := threading.Thread(target=self._listen, args=(ring,), daemon=True))
        thread.start()

    def _exchange(self, place: str, receipt: Receipt) -> None:
        self._answering[place] = thread = threading.get_ident()
        answer = None
        # While this hub was stopped, the hook may have given up. Then nothing is to be judged.
        if _deliver(place + "/answer"):
            with open(place + "/question", "rb") as file:
                question = file.read(min(os.fstat(file.fileno()).st_size, hook_protocol.MAX_REQUEST_BYTES))
            answer = "" if self._closed else self._answer(question)
        if self._take_back(place, thread):
            receipt.check_hook()
            receipt.close(delivered=_deliver(place + "/answer", answer))
            _renew(place)


def _renew(place: str) -> None:
    """Whoever comes next gets a pipe of its own, which nobody reads from any more."""
    os.unlink(place + "/answer")
    os.mkfifo(place + "/answer", 0o600)
    os.unlink(place + "/question")


def _deliver(path: str, answer: str | None = None) -> bool:
    """Does a hook still read from the pipe at ``path``? Then give it ``answer``, if there is one."""
    try:
        pipe = os.open(path, os.O_WRONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    except OSError as error:
        if error.errno == errno.ENXIO:
            return False
        raise
    try:
        if answer is not None:
            os.set_blocking(pipe, True)
            lines = [line if line != "." else ". " for line in answer.split("\n")]
            rest = "\n".join([*lines, ".", ""]).encode("utf-8", "surrogateescape")
            while rest:
                rest = rest[os.write(pipe, rest) :]
    except BrokenPipeError:
        return False
    finally:
        os.close(pipe)
    return True
