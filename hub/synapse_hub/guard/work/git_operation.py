"""The Git command that a hook interrupts: what it is called, and how whoever typed it gets out of it."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import processes
from synapse_git.base.files import written_at
from synapse_git.repo import refs
from synapse_hub.guard.shell.model.options import arguments

# Options of Git itself that take their value from the next word.
GIT_OPTIONS = "C c git-dir work-tree namespace exec-path config-env super-prefix"

# What Git keeps in the git dir while an operation waits for its author, how it is given up, and how it goes on.
_WAITING = (
    ("rebase-apply/applying", "am", "git am --abort", "git am --continue"),
    ("rebase-apply", "rebase", "git rebase --abort", "git rebase --continue"),
    # Newer Git does not commit by itself what a hook has stopped.
    ("rebase-merge", "rebase", "git rebase --abort", "git commit && git rebase --continue"),
    ("MERGE_HEAD", "merge", "git merge --abort", "git merge --continue"),
    ("CHERRY_PICK_HEAD", "cherry-pick", "git cherry-pick --abort", "git cherry-pick --continue"),
    ("REVERT_HEAD", "revert", "git revert --abort", "git revert --continue"),
)
# Of the moves that Git makes in the checkout before it asks for the reference, those that leave files where they are.
_STAYING = {"--soft": "", "--mixed": "git reset -q", "": "git reset -q"}
_MERGES = {"MERGE_HEAD": "merge", "CHERRY_PICK_HEAD": "cherry-pick", "REVERT_HEAD": "revert"}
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
    for mark, name, way_out, again in _WAITING:
        if refs.exists(git_dir, mark):
            if typed == "commit":
                parent, *_ = processes.look_up(pid) or (0,)
                serves = subcommand(processes.command_line(parent)) == name
                again = f"git {name} --continue" if serves else "git commit …"
            elif mark == "rebase-merge" and _joins(git_dir):
                again = "git commit --amend --no-edit && git rebase --continue"
            return Operation(name, way_out, again)
    if typed != "revert":
        way_out = _back(typed, words) if hook == "reference-transaction" else ""
        return Operation(typed, way_out, f"git {typed} …")
    if os.path.lexists(f"{git_dir}/sequencer"):
        return Operation(typed, "git revert --abort", "git commit && git revert --continue")
    # Of a single one that met no conflict Git keeps no trace, so there is nothing to abort or to continue.
    return Operation(typed, "git reset --merge", "git commit")


def in_steps(git_dir: str) -> bool:
    """Is a rebase, or another operation of several commits, not finished yet?"""
    return any(os.path.lexists(f"{git_dir}/{name}") for name in ("rebase-merge", "rebase-apply", "sequencer"))


def rebase_key(git_dir: str) -> str:
    """What tells the rebase or bisection that is in progress from any other; '' if there is none."""
    began = max(written_at(f"{git_dir}/{name}") for name in ("rebase-merge/onto", "rebase-apply/onto", "BISECT_START"))
    return _key(git_dir, began) if began else ""


def open_merges(git_dir: str) -> dict[str, str]:
    """The merge, pick or revert that waits for its commit: its name, by a key like `rebase_key`."""
    found = {}
    for ref, name in _MERGES.items():
        if began := refs.pseudo_ref_written_at(git_dir, ref):
            found[_key(git_dir, began)] = name
    return found


def operation_keys(git_dir: str) -> set[str]:
    """The keys of all operations in progress."""
    return {rebase_key(git_dir), *open_merges(git_dir)} - {""}


def _key(git_dir: str, began: float) -> str:
    return f"{os.path.basename(git_dir).encode(errors='replace').decode()} {began}"


def index_lags(git_dir: str) -> bool:
    """Has a commit moved ``HEAD``, and not put its index in place yet? Until then its files look unfinished."""
    return 0 < written_at(git_dir + "/index.lock") < refs.head_moved_at(git_dir)


def merged_heads(git_dir: str) -> list[str]:
    """The other parents of a merge that is about to be committed; none where there is no merge."""
    with suppress(OSError), open(git_dir + "/MERGE_HEAD", encoding="ascii") as file:
        return file.read().split()
    return []


def taken_over(git_dir: str) -> tuple[list[str], float]:
    """Of an operation that waits for its author: the commits whose changes it takes over, and since when it waits."""
    for name in ("MERGE_HEAD", "CHERRY_PICK_HEAD", "REVERT_HEAD", "REBASE_HEAD"):
        if since := refs.pseudo_ref_written_at(git_dir, name):
            return [*merged_heads(git_dir), "^HEAD"] if name == "MERGE_HEAD" else [f"{name}^!"], since
    return [], 0.0


def subcommand(line: Sequence[str]) -> str:
    """The Git command in ``line``, the first of which is Git itself; '' if there is none."""
    program = os.path.basename(line[0])
    if program.startswith("git-"):
        return program.removeprefix("git-")
    operands = arguments(line[1:], GIT_OPTIONS).operands if program == "git" else []
    return next(filter(None, operands), "")


def _joins(git_dir: str) -> bool:
    """Would the step that a rebase is at become part of the commit before it?"""
    with suppress(OSError), open(f"{git_dir}/rebase-merge/done", "rb") as file:
        return file.read().strip().rpartition(b"\n")[2].split(b" ")[0] in (b"squash", b"fixup", b"s", b"f")
    return False


def _back(typed: str, words: Sequence[str]) -> str:
    """What undoes a move of the checkout whose reference then stayed where it was; '' if nothing has moved."""
    if typed in ("merge", "checkout", "switch"):
        return "git reset --merge"
    if typed != "reset":
        return ""
    return _STAYING.get(next((word for word in words if word in _RESETS), ""), "git reset --merge")
