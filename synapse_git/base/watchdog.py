"""Have another process clean up if this one is killed."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress

# The pipe ends without a line only if its writer has died.
_SCRIPT = 'read -r line || exec "$@"'


@contextmanager
def if_killed(module: str, *arguments: str) -> Iterator[None]:
    """Run ``python -m module arguments`` if this process dies during the block. Raises: OSError.

    The watchdog is a shell in its own session, so a signal to our process group does not reach it.
    """
    shell = subprocess.Popen(
        ["/bin/sh", "-c", _SCRIPT, "sh", sys.executable, "-I", "-m", module, *arguments],
        cwd="/",
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )
    try:
        yield
    finally:
        with suppress(OSError):
            shell.communicate(b"\n")
