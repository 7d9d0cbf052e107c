"""Publish which landing is running in a repository, and when it last printed something.

A landing that waits for its turn reads this, and so do the views that show the repository's state.
"""

import fcntl
import os
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import NamedTuple

from synapse_git.base import files, processes, repo_paths, texts
from synapse_git.base.versioned_files import Format, NewerFile

STALLED_AFTER_S = 300.0

_FORMAT = Format(version=1, max_bytes=1 << 16)


class RunningLanding(NamedTuple):
    """A landing that is in progress.

    Attributes:
        since: when the landing began, in Unix seconds.
        printed_at: when it last printed something, in Unix seconds.
        pid: the process id of `land`, or 0 if it runs in a sandbox that has its own process ids.
    """

    agent: str
    branch: str
    root: str
    since: float
    printed_at: float
    pid: int

    def describe(self) -> str:
        now = time.time()
        return (
            f"{texts.safe(self.agent)} has been landing {repo_paths.show(self.branch)} since "
            f"{texts.moment(self.since)} ({texts.span(now - self.since)}; "
            f"last output {texts.span(now - self.printed_at)} ago)"
        )


@contextmanager
def announced(common_dir: str, agent: str, branch: str, root: str) -> Iterator[None]:
    """Publish a landing for the duration of the block.

    Readers trust the file only while it is locked. So a landing that is killed stops being shown.
    """
    process = processes.look_up(os.getpid())
    fields = {"agent": agent, "branch": branch, "root": root, "since": time.time()}
    with ExitStack() as stack:
        # The file is only for display, so a failure to write it must not stop the landing.
        with suppress(OSError, NewerFile):
            _FORMAT.write(_path(common_dir), fields | {"pid": os.getpid(), "start": process.start if process else ""})
            fcntl.flock(stack.enter_context(files.open_file(_path(common_dir))), fcntl.LOCK_EX)
        yield


def note_output(common_dir: str) -> None:
    """Record that the running landing has just printed something."""
    with suppress(OSError):
        os.utime(_path(common_dir))


def read(common_dir: str) -> RunningLanding | None:
    """Return the landing that is running in this repository, or None."""
    path = _path(common_dir)
    with suppress(OSError, NewerFile, LookupError, TypeError, ValueError):
        if files.is_locked(path):
            stored = _FORMAT.read(path)
            pid = stored["pid"] if processes.is_running(stored["pid"], stored["start"]) else 0
            agent, branch, root = str(stored["agent"]), str(stored["branch"]), str(stored["root"])
            return RunningLanding(agent, branch, root, float(stored["since"]), files.written_at(path), int(pid))
    return None


def stalled(common_dir: str) -> RunningLanding | None:
    """Return the running landing if it has printed nothing for `STALLED_AFTER_S` seconds, or else None."""
    running = read(common_dir)
    return running if running and time.time() - running.printed_at >= STALLED_AFTER_S else None


def _path(common_dir: str) -> str:
    return f"{common_dir}/synapse/land/activity.json"
