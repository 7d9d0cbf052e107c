"""Have another process clean up if this one is killed."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress

# We write a line to the shell's input when the block ends. If the pipe closes without a line, this process has died,
# and the shell runs the cleanup command.
_SCRIPT = 'read -r line || exec "$@" >/dev/null'
# A background job would read from /dev/null, unless it gets a copy of the input.
_DETACHED_SCRIPT = f"exec 3<&0; ({_SCRIPT}) <&3 &"


@contextmanager
def if_killed(module: str, *arguments: str, detached: bool = False) -> Iterator[None]:
    """Run ``python -m module arguments`` if this process dies during the block.

    The watchdog is a shell in its own session, so a signal to our process group does not reach it. With ``detached``,
    the watchdog is not our descendant either, so it also survives a kill of our whole process tree.

    Raises: OSError.
    """
    script = _DETACHED_SCRIPT if detached else _SCRIPT
    shell = subprocess.Popen(
        ["/bin/sh", "-c", script, "sh", sys.executable, "-I", "-m", module, *arguments],
        cwd="/",
        stdin=subprocess.PIPE,
        # The end of this pipe shows that a detached watchdog has exited.
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )
    try:
        yield
    finally:
        with suppress(OSError):
            shell.communicate(b"\n")
