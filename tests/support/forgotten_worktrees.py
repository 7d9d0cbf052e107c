"""Worktrees that look as if nobody had used them for weeks."""

import os
import time

AGE_S = 40 * 86_400


def add(box, path):
    """Add a clean worktree at ``path``, relative to the repository, and return its root."""
    root = (box.cwd / path).resolve()
    box.done("git", "-c", f"core.hooksPath={os.devnull}", "worktree", "add", "-q", root)
    age(box, root)
    return root


def age(box, root):
    """Backdate the files in the worktree's Git directory by `AGE_S`."""
    git_dir = box.cwd / ".git/worktrees" / root.name
    then = time.time() - AGE_S
    for file in (*git_dir.rglob("*"), git_dir):
        os.utime(file, (then, then))
