"""The Git command that a hook interrupts: what it is called, and how whoever typed it gets out of it."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import processes
from synapse_git.base.files import written_at
from synapse_git.repo import operations, refs
from synapse_hub.shell.model.options import arguments

# Options of Git itself that take their value from the next word.
GIT_OPTIONS = "C c git-dir work-tree namespace exec-path config-env super-prefix"

# Of the moves that Git makes in the checkout before it asks for the reference, those that leave files where they are.
_STAYING = {"--soft": "", "--mixed": "git reset -q", "": "git reset -q"}
_RESETS = ("--soft", "--mixed", "--hard", "--merge", "--keep")


class Operation(NamedTuple):
    """``name``: the Git command; ``way_out``: what gives it up, '' where nothing was begun; ``again``: tries anew."""

    name: str
    way_out: str
    again: str


def under_way(git_dir: str, hook: str, pid: int) -> Operation:
    """What is going on in ``git_dir`` while ``hook`` runs for the process ``pid``."""
    words = processes.command_line(pid)
    typed = subcommand(words) or "commit"
    if typed == "receive-pack":
        return Operation("push", "", "git push …")
    operation = operations.unfinished(git_dir)
    if operation and operation.is_applying:
        return Operation(operation.command, f"git {operation.abort}", _retry(git_dir, operation.command, typed, pid))
    if typed != "revert":
        way_out = _back(typed, words) if hook == "reference-transaction" else ""
        return Operation(typed, way_out, f"git {typed} …")
    if operations.is_in_series(git_dir):
        return Operation(typed, "git revert --abort", "git commit && git revert --continue")
    # Of a single one that met no conflict Git keeps no trace, so there is nothing to abort or to continue.
    return Operation(typed, "git reset --merge", "git commit")


def _retry(git_dir: str, command: str, typed: str, pid: int) -> str:
    """The line that goes on with the unfinished ``command``, after a hook has stopped ``typed``."""
    resume = f"git {command} --continue"
    if typed == "commit":
        parent, *_ = processes.look_up(pid) or (0,)
        is_its_step = subcommand(processes.command_line(parent)) == command
        return resume if is_its_step else "git commit …"
    if operations.is_squashing(git_dir):
        return f"git commit --amend --no-edit && {resume}"
    if operations.last_step_at(git_dir):  # newer Git does not commit by itself a step that a hook has stopped
        return f"git commit && {resume}"
    return resume


def rebase_key(git_dir: str) -> str:
    """What tells the rebase or bisection that is in progress from any other; '' if there is none."""
    began = operations.detached_at(git_dir)
    return operations.key(git_dir, began) if began else ""


def open_merges(git_dir: str) -> dict[str, str]:
    """The merge, pick or revert that waits for its commit: its name, by a key like `rebase_key`."""
    return {operations.key(git_dir, began): command for command, began in operations.open_merges(git_dir).items()}


def operation_keys(git_dir: str) -> set[str]:
    """The keys of all operations in progress."""
    return {rebase_key(git_dir), *open_merges(git_dir)} - {""}


def index_lags(git_dir: str) -> bool:
    """Has a commit moved ``HEAD``, and not put its index in place yet? Until then its files look unfinished."""
    return 0 < written_at(git_dir + "/index.lock") < refs.head_moved_at(git_dir)


def taken_over(git_dir: str) -> tuple[list[str], float]:
    """Of an operation that waits for its author: the commits whose changes it takes over, and since when it waits."""
    for ref, since in operations.stop_times(git_dir).items():
        merged = operations.merged_heads(git_dir)
        return [*merged, "^HEAD"] if merged else [f"{ref}^!"], since
    return [], 0.0


def subcommand(line: Sequence[str]) -> str:
    """The Git command in ``line``, the first of which is Git itself; '' if there is none."""
    program = os.path.basename(line[0])
    if program.startswith("git-"):
        return program.removeprefix("git-")
    operands = arguments(line[1:], GIT_OPTIONS).operands if program == "git" else []
    return next(filter(None, operands), "")


def _back(typed: str, words: Sequence[str]) -> str:
    """What undoes a move of the checkout whose reference then stayed where it was; '' if nothing has moved."""
    if typed in ("merge", "checkout", "switch"):
        return "git reset --merge"
    if typed != "reset":
        return ""
    return _STAYING.get(next((word for word in words if word in _RESETS), ""), "git reset --merge")
