"""Work around psutil's quirks on macOS, for callers that need a process's name, command line or start time.

This module is slow to import.
"""

from collections.abc import Iterator
from contextlib import suppress

import psutil

# On macOS, psutil adds to every start time how far the clock has been corrected since its import. The kernel's value is
# the right one to compare with the times of files and approvals. This turns the correction off; no public option does.
psutil._psplatform.INIT_BOOT_TIME = 0  # type: ignore[attr-defined]


class SafeProcess(psutil.Process):
    """A `psutil.Process` that raises only `psutil.Error` and `OSError`."""

    def cmdline(self) -> list[str]:
        """Return the command line. psutil's `name` calls this method too."""
        try:
            return super().cmdline()
        except SystemError as error:
            # psutil 7.2.2 on macOS can raise `SystemError` where it means `AccessDenied`.
            raise psutil.AccessDenied(self.pid) from error


def entries() -> Iterator[SafeProcess]:
    """Yield all processes, except those that exit during the iteration."""
    for pid in psutil.pids():
        with suppress(psutil.Error, OSError):
            yield SafeProcess(pid)
