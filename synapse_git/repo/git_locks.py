"""Tell whether a running Git may hold a lock file. Importing this loads psutil."""

import os
from contextlib import suppress

import psutil

from synapse_git.base import files, process_table, repo_paths
from synapse_git.base.processes import START_PRECISION_S
from synapse_git.repo import checkout


def may_be_held(lock: str, common_dir: str, checkout_root: str) -> bool:
    """Return true if a Git process that was running when ``lock`` was created still runs in the repository.

    Checking a process's open files would not work: Git closes a lock file while it waits for an editor or a hook.
    """
    made_at = files.written_at(lock)
    roots = [os.path.dirname(common_dir), checkout_root, *checkout.linked_roots(common_dir).values()]
    for process in process_table.entries():
        with suppress(psutil.Error, OSError):
            if process.name() != "git" or process.create_time() > made_at + START_PRECISION_S:
                continue
            # These long-running helpers are not taken for the holder of a lock.
            is_helper = not {"cat-file", "fsmonitor--daemon", "credential-cache--daemon"}.isdisjoint(process.cmdline())
            if not is_helper and any(repo_paths.covers(root, process.cwd()) for root in roots):
                return True
    return False
