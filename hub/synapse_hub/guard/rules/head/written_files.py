"""Detect files that a running process is still writing, and that are therefore unsafe to stash.

A stash replaces the file on disk, so whatever the process writes afterwards is lost. A "job" is a process that a tool
call has left running after the call ended.
"""

import os
import sys
import time
from collections.abc import Collection, Iterable
from contextlib import suppress

import psutil

from synapse_git.agents import rights
from synapse_git.base import file_system, files, process_table
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.model.check_context import CheckContext

# A job may reopen its output file for each line, so the file is rarely seen open. Such a file counts as being written
# for this many seconds after its last change.
_LONGEST_PAUSE_S = 30.0


def is_any_written(ctx: CheckContext, here: Checkout, paths: Collection[str]) -> bool:
    """Return true if a process is still writing one of ``paths``.

    Only files with changes by another live agent, or changes that may be the user's, are checked.

    Raises: CheckoutError.
    """
    jobs = ctx.work.histories.of(here).calls.running_jobs()
    # Only Linux can tell whether a file is open for writing. On other systems, count every file that a job has open.
    open_in_jobs = set() if sys.platform == "linux" else _open_files(pid for pid, _ in jobs)
    named_by_jobs = {os.path.realpath(os.fsdecode(path)) for _, job in jobs for path in job.call.named}
    for path in set(ctx.files_of(here, *rights.MAY_BE_PERSONS, *rights.LIVE)).intersection(paths):
        full_path = os.path.realpath(f"{here.root}/{path}")
        if full_path in open_in_jobs or file_system.is_open_for_writing(full_path):
            return True
        writers = ctx.unfinished(here)[path].ownership.owners
        is_output = full_path in named_by_jobs or any(writer.how == "background" for writer in writers)
        if jobs and is_output and time.time() - files.written_at(full_path) < _LONGEST_PAUSE_S:
            return True
    return False


def _open_files(pids: Iterable[int]) -> set[str]:
    """Return the paths of the files that these processes or their descendants have open."""
    family: set[psutil.Process] = set()
    for pid in pids:
        with suppress(psutil.Error, OSError):
            job = process_table.SafeProcess(pid)
            family.update([job, *job.children(recursive=True)])
    paths: set[str] = set()
    for process in family:
        with suppress(psutil.Error, OSError):
            paths.update(file.path for file in process.open_files())
    return paths
