"""Run a command on a terminal, and answer its question."""

import os
import pty
import subprocess
from contextlib import suppress

from tests.support.box import PROGRAMS, Result


def typed_into(box, arguments, answer, *, after=b""):
    """Run synapse-git in the box's home, and type ``answer`` once the terminal shows ``after``."""
    ours, theirs = pty.openpty()
    command, shown = [PROGRAMS / "synapse-git", *arguments], b""
    with subprocess.Popen(command, env=box.env, cwd=box.home, stdin=theirs, stdout=theirs, stderr=theirs) as process:
        os.close(theirs)
        with open(ours, "r+b", buffering=0) as terminal, suppress(OSError):  # Linux ends a terminal with EIO
            while after not in shown and (more := terminal.read(4096)):
                shown += more
            terminal.write(answer)
            while more := terminal.read(4096):
                shown += more
    return Result(process.returncode, shown.decode().replace("\r\n", "\n"), "")
