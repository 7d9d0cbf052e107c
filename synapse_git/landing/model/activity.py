"""Who is landing what, and when it last printed something. Waiting landings and the views read this."""

from __future__ import annotations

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
    """Times are in Unix seconds. ``pid``: that of `land`, 0 if it runs in a sandbox with other numbers."""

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
    """Publish a landing for the length of the block. The file counts only while it is locked, so a kill ends it."""
    process = processes.look_up(os.getpid())
    fields = {"agent": agent, "branch": branch, "root": root, "since": time.time()}
    with ExitStack() as stack:
        with suppress(OSError, NewerFile):  # it is only for display
            _FORMAT.write(_path(common_dir), fields | {"pid": os.getpid(), "start": process.start if process else ""})
            fcntl.flock(stack.enter_context(files.open_file(_path(common_dir))), fcntl.LOCK_EX)
        yield


def note_output(common_dir: str) -> None:
    """Record that the running landing has just printed something."""
    with suppress(OSError):
        os.utime(_path(common_dir))


def read(common_dir: str) -> RunningLanding | None:
    """The landing that runs in this repository, if any."""
    path = _path(common_dir)
    with suppress(OSError, NewerFile, LookupError, TypeError, ValueError):
        if files.is_locked(path):
            stored = _FORMAT.read(path)
            pid = stored["pid"] if processes.is_running(stored["pid"], stored["start"]) else 0
            agent, branch, root = str(stored["agent"]), str(stored["branch"]), str(stored["root"])
            return RunningLanding(agent, branch, root, float(stored["since"]), files.written_at(path), int(pid))
    return None


def stalled(common_dir: str) -> RunningLanding | None:
    """The running landing, if it has printed nothing for `STALLED_AFTER_S`."""
    running = read(common_dir)
    return running if running and time.time() - running.printed_at >= STALLED_AFTER_S else None


def _path(common_dir: str) -> str:
    return f"{common_dir}/synapse/land/activity.json"
