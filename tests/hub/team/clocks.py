"""Runs a hub under libfaketime, so that a test can set the hub's clocks while it runs."""

import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import Self

from tests.hub.team.hosts import Host
from tests.support.waiting import until

_PLACES = (
    "/usr/lib/*/faketime/libfaketime.so.1",
    "/usr/lib/faketime/libfaketime.so.1",
    "/usr/lib*/faketime/libfaketime.so.1",
)


def library() -> str:
    """Return the path of libfaketime, or '' if it is not installed or this is not Linux."""
    found = (str(path) for place in _PLACES for path in Path("/").glob(place.lstrip("/")))
    return next(found, "") if sys.platform == "linux" else ""


class Clock:
    """A context manager that runs the hub of ``host`` with shifted clocks.

    Only the wall clock is shifted by default. With ``every``, the clocks that count since boot are shifted too.
    """

    def __init__(self, host: Host, *, ahead_s: float = 0.0, every: bool = False) -> None:
        self._host = host
        self._file = host.home / "clock"
        self.set(ahead_s)
        self._env = {
            "LD_PRELOAD": library(),
            "FAKETIME_TIMESTAMP_FILE": str(self._file),
            "FAKETIME_NO_CACHE": "1",
            # Setting a real clock changes no file's time. If it did, the hub would take itself for upgraded.
            "NO_FAKE_STAT": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "0" if every else "1",
            # This converts the deadlines of timed waits. With a real monotonic clock it makes them expire at once:
            # threads then spin for the GIL, and a request takes seconds.
            "FAKETIME_FORCE_MONOTONIC_FIX": "1" if every else "0",
        }

    def set(self, ahead_s: float) -> None:
        """Put the hub's clocks ``ahead_s`` seconds ahead of the machine's."""
        draft = self._file.with_suffix(".draft")
        draft.write_text(f"{ahead_s:+.1f}\n")
        draft.replace(self._file)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._hub.kill()
        self._hub.wait()
        print((self._host.home / "hub.log").read_text())  # pytest shows this if the test fails
        # libfaketime removes these only at a normal exit.
        for name in ("faketime_shm", "sem.faketime_sem"):
            Path(f"/dev/shm/{name}_{self._hub.pid}").unlink(missing_ok=True)

    def restart(self) -> None:
        """Stop the hub cleanly, and start it again."""
        self._hub.terminate()
        self._hub.wait()
        self.start()

    def start(self) -> None:
        """Start the hub, and wait until it answers."""
        command = [*self._host.within, sys.executable, "-I", "-m", "synapse_hub", "run"]
        with open(self._host.home / "hub.log", "ab") as log:
            self._hub = subprocess.Popen(
                command,
                cwd=self._host.home,
                env=self._host.env | self._env,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,  # as a detached hub has: Linux divides the processors among sessions
            )
        until(self._answers, 60)

    def _answers(self) -> bool:
        if self._hub.poll() is not None:
            raise RuntimeError((self._host.home / "hub.log").read_text()[-2000:])
        with suppress(OSError):
            return self._host.hub_pid() == self._hub.pid
        return False
