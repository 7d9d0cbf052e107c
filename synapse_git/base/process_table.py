"""psutil's processes, for callers that ask for a name or a command line. Importing this module is slow."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

import psutil


class Entry(psutil.Process):
    """A `psutil.Process` that raises only `psutil.Error` and `OSError`."""

    def cmdline(self) -> list[str]:
        """psutil 7.2.2 on macOS can raise `SystemError` where it means `AccessDenied`. `name` calls this too."""
        try:
            return super().cmdline()
        except SystemError as error:
            raise psutil.AccessDenied(self.pid) from error


def entries() -> Iterator[Entry]:
    """All processes, except those that exit meanwhile."""
    for pid in psutil.pids():
        with suppress(psutil.Error, OSError):
            yield Entry(pid)
