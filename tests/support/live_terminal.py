"""``status --watch`` on a terminal of its own, to type into and read from."""

import os
import pty
import select
import signal
import time
from contextlib import contextmanager


@contextmanager
def live_view(box, **variables):
    """Start ``status --watch`` on a pseudo-terminal, and yield the function ``type_until(keys, text)``.

    The process is orphaned so that it counts as the user's. Every descendant of the test's process counts as run by the
    test's agents.
    """
    terminal, other_end = pty.openpty()
    env = {"TERM": "xterm", "NO_COLOR": "1", "COLUMNS": "120", "LINES": "16", "GIT_PAGER": "sed s/^/paged:/"}
    start = 'synapse-git status --watch <"$0" >"$0" 2>&1 & echo $!'
    child = int(box.done("sh", "-c", start, os.ttyname(other_end), env=env | variables))
    unread = b""

    def type_until(keys, text):
        """Type ``keys``, wait until ``text`` is shown, and return the output up to and including it."""
        nonlocal unread
        os.write(terminal, keys.encode())
        end = time.monotonic() + 30
        while text.encode() not in unread:
            assert time.monotonic() < end, f"{text!r} is not in {unread.decode(errors='replace')}"
            if select.select([terminal], [], [], 0.1)[0]:
                unread += os.read(terminal, 65536)
        shown, _, unread = unread.partition(text.encode())
        return shown.decode(errors="replace") + text

    try:
        yield type_until
    finally:
        os.kill(child, signal.SIGKILL)
        os.close(terminal)
        os.close(other_end)
