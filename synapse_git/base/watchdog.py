"""Have another process clean up if this one is killed."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress

# The pipe ends without a line only if its writer has died.
_SCRIPT = 'read -r line || exec "$@" >/dev/null'
# A background job would read from /dev/null, unless it gets a copy of the input.
_DETACHED_SCRIPT = f"exec 3<&0; ({_SCRIPT}) <&3 &"


@contextmanager
def if_killed(module: str, *arguments: str, detached: bool = False) -> Iterator[None]:
    """Run ``python -m module arguments`` if this process dies during the block. Raises: OSError.

    The watchdog is a shell in its own session, so a signal to our process group does not reach it.
    ``detached``: it is not our descendant either, so it also cleans up after a kill of our process tree.
    """
    script = _DETACHED_SCRIPT if detached else _SCRIPT
    shell = subprocess.Popen(
        ["/bin/sh", "-c", script, "sh", sys.executable, "-I", "-m", module, *arguments],
        cwd="/",
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,  # its end tells that a detached watchdog has exited
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )
    try:
        yield
    finally:
        with suppress(OSError):
            shell.communicate(b"\n")
