"""Run the repository's test command, and make sure that it ends when `land` does."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Callable, Mapping
from typing import IO, NamedTuple

from synapse_git.base import files
from synapse_git.landing.model import steps
from synapse_git.landing.model.invocation import Progress

_POLL_S = 0.25
# Reads a pipe from `land`. Unless that says "done" before it closes, the tests' process group is ended.
_WATCHDOG = """
read -r group || exit
read -r _ && exit
kill -s TERM -- "-$group"
for _ in 1 2 3 4 5 6 7 8 9 10; do kill -s 0 -- "-$group" || exit; sleep 0.2; done
kill -s KILL -- "-$group"
"""
# The tests name their own process group before they start, so there is no moment at which nobody would end them.
_ANNOUNCED = 'echo $$ >&0 && exec /bin/sh -c "$1" </dev/null'


class Result(NamedTuple):
    status: int
    output: list[str]
    is_timed_out: bool

    @property
    def is_green(self) -> bool:
        return not self.status and not self.is_timed_out


class Watch(NamedTuple):
    """``on_output`` is called whenever the tests have printed something. After ``timeout_s`` they are ended."""

    progress: Progress
    on_output: Callable[[], None]
    timeout_s: float


def run(command: str, root: str, env: Mapping[str, str], log: str, lock: int, watch: Watch) -> Result:
    """Run ``command`` in ``root`` with its output in ``log``. The watchdog holds ``lock`` until they end."""
    reading, writing = os.pipe()
    null = subprocess.DEVNULL
    with (
        open(log, "wb", opener=files.private) as written,
        open(log, "rb") as shown,
        subprocess.Popen(
            ["/bin/sh", "-c", _WATCHDOG], cwd="/", stdin=reading, stderr=null, pass_fds=[lock], start_new_session=True
        ),
        open(writing, "wb", buffering=0) as to_watchdog,
    ):
        os.close(reading)
        with subprocess.Popen(
            ["/bin/sh", "-c", _ANNOUNCED, "sh", command],
            cwd=root,
            env=env,
            stdin=to_watchdog,
            stdout=written,
            stderr=written,
            start_new_session=True,
        ) as tests:
            try:
                has_ended = _wait(tests, shown, watch)
                if has_ended:
                    to_watchdog.write(b"done\n")
            finally:
                to_watchdog.close()
                tests.wait()
                os.utime(log)
        return Result(tests.returncode, steps.last_lines(shown), not has_ended)


def _wait(tests: subprocess.Popen[bytes], log: IO[bytes], watch: Watch) -> bool:
    """Report on the tests until they end. False if their time runs out first."""
    began, printed_bytes = time.monotonic(), -1
    while not _ends_soon(tests):
        os.utime(log.name)
        size = os.fstat(log.fileno()).st_size
        if size != printed_bytes:
            printed_bytes = size
            watch.on_output()
        elapsed_s = time.monotonic() - began
        if elapsed_s >= watch.timeout_s:
            return False
        watch.progress(elapsed_s, "".join(steps.last_lines(log)[-1:]))
    watch.on_output()
    return True


def _ends_soon(tests: subprocess.Popen[bytes]) -> bool:
    try:
        tests.wait(_POLL_S)
    except subprocess.TimeoutExpired:
        return False
    return True
