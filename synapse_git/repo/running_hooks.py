"""Find out from the process table whether a commit's hooks are running in a checkout.

Hook managers such as pre-commit stash the unstaged changes while their checks run, and restore them afterwards. During
that time the changes look lost, although they are not. Importing this module loads psutil.
"""

import os
import time
from collections.abc import Iterator
from contextlib import suppress

import psutil

from synapse_git.base import files, process_table, processes
from synapse_git.base.processes import START_PRECISION_S
from synapse_git.repo.project_hooks import STASHING_COMMAND

_HOOK_RUNNERS = ("pre-commit", "pre_commit", "lint-staged", "lefthook", "prek")


def are_running(root: str, git_dir: str) -> bool:
    """Return true if a commit is running its hooks in this checkout."""
    return any(_runners(root, git_dir))


def have_started_us(root: str, git_dir: str) -> bool:
    """Return true if this process is a part of the running hooks. It must not wait for them in that case."""
    with suppress(psutil.Error, OSError):
        family = {os.getpid(), *(parent.pid for parent in psutil.Process().parents())}
        return not family.isdisjoint(_runners(root, git_dir))
    return False


def are_about_to_stash(root: str) -> bool:
    """Return true if pre-commit has started, but none of its checks has. It stashes the changes in between."""
    for process, words in _in_checkout(root):
        if STASHING_COMMAND in words and "--hook-type=pre-commit" in words:
            with suppress(psutil.Error, OSError):
                return not any(map(_is_check, process.children(recursive=True)))
    return False


def _is_check(process: psutil.Process) -> bool:
    """Return true if the process is one of pre-commit's checks, which are started with the variable PRE_COMMIT."""
    return process.name() != "git" and "PRE_COMMIT" in processes.variable_names(process.pid)


def _runners(root: str, git_dir: str) -> Iterator[int]:
    """Yield the PID of each hook manager, and of each `git commit` that waits for a hook."""
    message_written = files.written_at(f"{git_dir}/COMMIT_EDITMSG")
    for process, words in _in_checkout(root):
        names = [os.path.basename(word) for word in words[:3]]
        if not set(names).isdisjoint(_HOOK_RUNNERS):
            yield process.pid
        with suppress(psutil.Error):
            # The child of a `git commit` may be an editor rather than a hook. Git writes COMMIT_EDITMSG after the
            # pre-commit hook, and may then wait for the editor.
            in_editor = process.create_time() <= message_written < time.time() - START_PRECISION_S
            if names[0] == "git" and "commit" in words and process.children() and not in_editor:
                yield process.pid


def _in_checkout(root: str) -> Iterator[tuple[psutil.Process, list[str]]]:
    for process in process_table.entries():
        with suppress(psutil.Error, OSError):
            if process.cwd() == root and (words := process.cmdline()):
                yield process, words
