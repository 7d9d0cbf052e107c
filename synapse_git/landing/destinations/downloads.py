"""Interrupt a Git command without leaving its half-downloaded pack behind.

Git keeps such a file until a ``git gc`` two weeks later, so a fetch that is stopped once a minute would fill the disk.
A watchdog runs this module, with the id of a process group, if the process that has started the command is killed.
"""

import os
import re
import signal
import sys
from contextlib import suppress

import psutil

from synapse_git.base import files

_TEMPORARY_FILE = re.compile(r"tmp_(pack|idx|rev|obj)_\w{6}")


def abort(group: int) -> None:
    """Send SIGTERM to the process group that ``group`` leads, and delete the temporary files that Git has open there.

    Another fetch may be running in the same repository, so a file's name alone does not show that it is ours.
    """
    with suppress(ProcessLookupError, PermissionError):
        # Pause the processes, so that none creates a file after we have looked.
        os.killpg(group, signal.SIGSTOP)
        with suppress(psutil.Error, OSError):
            for process in psutil.Process(group).children(recursive=True):
                _delete_temporary_files(process)
        os.killpg(group, signal.SIGTERM)
        os.killpg(group, signal.SIGCONT)


def _delete_temporary_files(process: psutil.Process) -> None:
    with suppress(psutil.Error):  # the process has ended, or is ssh, which hides its files
        for file in process.open_files():
            if _TEMPORARY_FILE.fullmatch(os.path.basename(file.path)):
                files.unlink_if_present(file.path)


if __name__ == "__main__":
    abort(int(sys.argv[1]))
