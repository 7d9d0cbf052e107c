"""Run the repository's test command, and make sure that it ends when `land` does."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Mapping
from typing import NamedTuple

from synapse_git.base import files
from synapse_git.landing import steps
from synapse_git.landing.invocation import Progress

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


def run(command: str, root: str, env: Mapping[str, str], log: str, lock: int, progress: Progress) -> Result:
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
        began = time.monotonic()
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
                while not _ends_soon(tests):
                    os.utime(log)
                    progress(time.monotonic() - began, "".join(steps.last_lines(shown)[-1:]))
                to_watchdog.write(b"done\n")
            finally:
                to_watchdog.close()
                tests.wait()
                os.utime(log)
        return Result(tests.returncode, steps.last_lines(shown))


def _ends_soon(tests: subprocess.Popen[bytes]) -> bool:
    try:
        tests.wait(_POLL_S)
    except subprocess.TimeoutExpired:
        return False
    return True
