"""Move the checked-out branch in two phases, so that Git's hooks can refuse before any file is changed.

The caller runs `HeadUpdate.prepare`, updates the files, and then runs `HeadUpdate.commit`. If this process dies in
between, Git reaches the end of its input, and leaves the branch where it was.
"""

import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import IO

from synapse_git.landing.destinations import ref_locks
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.landing.model.steps import Steps, last_lines
from synapse_git.repo import checkout, refs

_POLL_S = 0.005


class HeadUpdate:
    """One transaction of ``git update-ref``. Methods raise `NotLanded` if Git or a hook refuses."""

    def __init__(self, git: subprocess.Popen[bytes], errors: IO[bytes], main: Branch, new: str) -> None:
        self._git = git
        self._errors = errors
        self._main = main
        self._new = new

    def prepare(self) -> None:
        """Lock the branch where it is, and run the hooks that may refuse."""
        self._send(f"start\nupdate HEAD {self._new} {self._main.commit}\nprepare\n")
        for line in self._git.stdout or ():
            if line == b"prepare: ok\n":
                return
        raise self._failure()

    def commit(self) -> None:
        """Move the branch. This does not wait for the hooks that Git runs afterwards."""
        self._send("commit\n")
        if self._git.stdin:
            self._git.stdin.close()
        while self._git.poll() is None and not self._has_moved():
            time.sleep(_POLL_S)
        if self._git.returncode and not self._has_moved():
            raise self._failure()

    def _has_moved(self) -> bool:
        return refs.head(checkout.at(self._main.root)) == self._new

    def _send(self, commands: str) -> None:
        # A broken pipe means that Git has failed. Its error output says why.
        with suppress(BrokenPipeError):
            if self._git.stdin:
                os.write(self._git.stdin.fileno(), commands.encode())

    def _failure(self) -> NotLanded:
        return NotLanded(Reason.GIT, f"Git could not move {self._main.shown}", output=last_lines(self._errors))


@contextmanager
def started(steps: Steps, main: Branch, new: str, message: str) -> Iterator[HeadUpdate]:
    """Start a transaction that moves ``main`` to ``new``, with ``message`` for the reflog.

    Leaving the block waits for Git to exit.
    """
    arguments = ["-c", "core.filesRefLockTimeout=2000", "update-ref", "-m", message, "--stdin"]
    with (
        # Record the update, so that Git's lock files can be removed if Git is killed.
        ref_locks.recorded(main.root, main.ref, new),
        tempfile.NamedTemporaryFile() as errors,
        steps.start_git(main.root, arguments, errors.name) as git,
    ):
        yield HeadUpdate(git, errors, main, new)
