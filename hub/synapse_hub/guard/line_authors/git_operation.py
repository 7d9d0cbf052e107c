"""Identify the Git operation during which a hook runs, and the commands that abort or retry it.

If a hook refuses a commit in the middle of a rebase, the message must suggest ``git rebase --abort`` or ``git rebase
--continue``. Start at `under_way`.
"""

import os
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import processes
from synapse_git.base.files import written_at
from synapse_git.repo import operations, refs
from synapse_hub.shell.model.options import arguments

# Options of Git itself that take their value from the next word.
GIT_OPTIONS = "C c git-dir work-tree namespace exec-path config-env super-prefix"

# `git reset` updates the index and the files before it asks the hook about the ref. These modes leave the files alone.
# Each maps to the command that undoes its effect on the index, or to '' if it has none.
_UNDO_BY_RESET_MODE = {"--soft": "", "--mixed": "git reset -q", "": "git reset -q"}
_RESET_MODES = ("--soft", "--mixed", "--hard", "--merge", "--keep")


class Operation(NamedTuple):
    """A Git operation that a hook may stop.

    Attributes:
        name: the Git subcommand, such as ``rebase``.
        way_out: the command line that aborts it, or '' if there is nothing to abort.
        again: the command line that retries or continues it.
    """

    name: str
    way_out: str
    again: str


def under_way(git_dir: str, hook: str, pid: int) -> Operation:
    """Return the operation that is in progress in ``git_dir`` while ``hook`` runs for the Git process ``pid``."""
    words = processes.command_line(pid)
    running = subcommand(words) or "commit"
    if running == "receive-pack":
        return Operation("push", "", "git push …")
    operation = operations.unfinished(git_dir)
    if operation and operation.is_applying:
        return Operation(operation.command, f"git {operation.abort}", _retry(git_dir, operation.command, running, pid))
    if running != "revert":
        way_out = _undo_command(running, words) if hook == "reference-transaction" else ""
        return Operation(running, way_out, f"git {running} …")
    if operations.is_in_series(git_dir):
        return Operation(running, "git revert --abort", "git commit && git revert --continue")
    # Git keeps no state for the revert of a single commit without conflicts, so `--abort` and `--continue` would fail.
    return Operation(running, "git reset --merge", "git commit")


def _retry(git_dir: str, command: str, running: str, pid: int) -> str:
    """Return the command line that continues the unfinished ``command``, after a hook has stopped ``running``."""
    resume = f"git {command} --continue"
    if running == "commit":
        parent, *_ = processes.look_up(pid) or (0,)
        is_step_of_command = subcommand(processes.command_line(parent)) == command
        return resume if is_step_of_command else "git commit …"
    if operations.is_squashing(git_dir):
        return f"git commit --amend --no-edit && {resume}"
    # Newer versions of Git do not commit a step on `--continue` if a hook has stopped that step's commit.
    if operations.last_step_at(git_dir):
        return f"git commit && {resume}"
    return resume


def rebase_key(git_dir: str) -> str:
    """Return a key that identifies the rebase or bisection in progress, or '' if there is none."""
    began = operations.detached_at(git_dir)
    return operations.key(git_dir, began) if began else ""


def open_merges(git_dir: str) -> dict[str, str]:
    """Return the merge, cherry-pick or revert that is waiting for its commit, as ``{key: command name}``.

    The keys have the same form as those of `rebase_key`.
    """
    return {operations.key(git_dir, began): command for command, began in operations.open_merges(git_dir).items()}


def operation_keys(git_dir: str) -> set[str]:
    """Return the keys of all operations in progress."""
    return {rebase_key(git_dir), *open_merges(git_dir)} - {""}


def index_lags(git_dir: str) -> bool:
    """Return true if a commit has moved ``HEAD``, but has not put its new index in place yet.

    Until it has, the committed files still appear to have uncommitted changes.
    """
    return 0 < written_at(git_dir + "/index.lock") < refs.head_moved_at(git_dir)


def taken_over(git_dir: str) -> tuple[list[str], float]:
    """Describe an operation that has stopped and waits for its author, such as a merge with conflicts.

    Returns:
        The ``git rev-list`` arguments for the commits whose changes it brings in, and the time at which it stopped.
        ``([], 0.0)`` if there is no such operation.
    """
    for ref, since in operations.stop_times(git_dir).items():
        merged = operations.merged_heads(git_dir)
        return [*merged, "^HEAD"] if merged else [f"{ref}^!"], since
    return [], 0.0


def subcommand(line: Sequence[str]) -> str:
    """Return the Git subcommand in a command line that starts with the Git program, or '' if there is none.

    >>> subcommand(["git", "-C", "repo", "commit", "-a"])
    'commit'
    """
    program = os.path.basename(line[0])
    if program.startswith("git-"):
        return program.removeprefix("git-")
    operands = arguments(line[1:], GIT_OPTIONS).operands if program == "git" else []
    return next(filter(None, operands), "")


def _undo_command(running: str, words: Sequence[str]) -> str:
    """Return the command that restores the index and the files after a hook has refused the ref update of ``running``.

    Commands such as ``git merge`` have already changed them by then. The result is '' if nothing has changed.
    """
    if running in ("merge", "checkout", "switch"):
        return "git reset --merge"
    if running != "reset":
        return ""
    mode = next((word for word in words if word in _RESET_MODES), "")
    return _UNDO_BY_RESET_MODE.get(mode, "git reset --merge")
