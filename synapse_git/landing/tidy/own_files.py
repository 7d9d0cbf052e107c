"""Sort out a worktree's uncommitted files before it is removed.

Only what exists elsewhere, or can certainly be rebuilt, may be deleted. A name such as ``build`` is no proof of that.
"""

from __future__ import annotations

import filecmp
import os
from contextlib import suppress
from typing import NamedTuple

from synapse_git.agents import own_hooks
from synapse_git.base import repo_paths
from synapse_git.history.recovery import databases
from synapse_git.history.storage import selection
from synapse_git.isolation.prepare import prepared_state
from synapse_git.isolation.toolchains.virtualenvs import STAMP
from synapse_git.landing.tidy import unlisted_files
from synapse_git.merging import worktree_changes
from synapse_git.repo import git

_DISPOSABLE_ENDINGS = (".pyc", ".pyo", ".class", ".DS_Store")
_INSTALLED = ("node_modules", "bower_components", ".pnpm-store", "__pycache__")
# Anything else in a virtualenv may be work, such as the clone of an editable install in src.
_OF_VIRTUALENV = ("bin", "include", "lib", "lib64", "share", "pyvenv.cfg", "CACHEDIR.TAG", ".gitignore", ".lock", STAMP)
_SUBMODULE = "160000"
_UNTRACKED = ("ls-files", "-z", "--others", "--exclude-standard")


class OwnFiles(NamedTuple):
    """What exists nowhere else. ``work`` keeps the worktree. ``doubtful`` looks like output, and is set aside."""

    work: list[str]
    doubtful: list[str]


def find(root: str, main_root: str) -> OwnFiles:
    """Compare the worktree at ``root`` with main's checkout. Raises: CheckoutError, OSError."""
    found = OwnFiles([one.path for one in worktree_changes.find(root) if one.mode is not None], [])
    tracked = []
    for entry in _listed(root, "ls-files", "-z", "-v", "--stage"):
        facts, _, path = entry.partition("\t")
        letter, mode, *_ = facts.split()
        if mode == _SUBMODULE and not os.path.lexists(f"{root}/{path}/.git"):
            continue
        tracked.append(path)
        # Edits that `git status` hides: skip-worktree is S, assume-unchanged is in lower case.
        if letter != "H" and os.path.lexists(f"{root}/{path}") and not _has_twin(root, main_root, path):
            found.work.append(path)
    untracked = _listed(root, *_UNTRACKED)
    ignored = _listed(root, *_UNTRACKED, "--ignored", "--directory")
    unlisted = unlisted_files.find(root, [path.removesuffix("/") for path in (*tracked, *untracked, *ignored)])
    found.work.extend(path for path in sorted(unlisted) if not path.endswith(_DISPOSABLE_ENDINGS))
    for path in untracked:
        if not _is_disposable_file(root, main_root, path):
            (found.doubtful if selection.is_compiled(path) else found.work).append(path)
    _add_ignored(root, main_root, ignored, found)
    return found


def _add_ignored(root: str, main_root: str, ignored: list[str], found: OwnFiles) -> None:
    rules = selection.RecordingRules.read(root)
    listed = {path.removesuffix("/") for path in ignored}
    # Git may list both a directory and what is in it.
    waiting = sorted(path for path in listed if listed.isdisjoint(repo_paths.upwards(os.path.dirname(path))))
    while waiting:
        path = waiting.pop()
        full = f"{root}/{path}"
        looks_like_output = selection.is_compiled(path) or selection.is_generated(path)
        if os.path.islink(full):
            continue
        if not os.path.isdir(full):
            looks_like_output |= selection.is_program(full, os.lstat(full).st_mode)
            if not _is_disposable_file(root, main_root, path):
                (found.doubtful if looks_like_output else found.work).append(path)
            continue
        names = os.listdir(full)
        if "pyvenv.cfg" in names:
            found.doubtful.extend(f"{path}/{name}" for name in names if name not in _OF_VIRTUALENV)
        elif not names or "CACHEDIR.TAG" in names or os.path.basename(path) in _INSTALLED or path.endswith(".egg-info"):
            continue
        elif looks_like_output or rules.rebuildable.match(path):
            found.doubtful.append(path)
        else:
            waiting += [f"{path}/{name}" for name in names]


def _is_disposable_file(root: str, main_root: str, path: str) -> bool:
    if path.endswith(_DISPOSABLE_ENDINGS) or own_hooks.is_our_file(root, path):
        return True
    return _has_twin(root, main_root, path)


def _has_twin(root: str, main_root: str, path: str) -> bool:
    """Has main's checkout the same file, or is it still the copy that `prepare` has made of that?"""
    full, twin = f"{root}/{path}", f"{main_root}/{path}"
    if not os.path.exists(twin) or repo_paths.covers(os.path.realpath(root), os.path.realpath(twin)):
        return False
    if databases.standing_logs(full):  # the file alone is not the database's state
        return False
    with suppress(OSError):
        if filecmp.cmp(full, twin, shallow=False):
            return True
    return prepared_state.is_as_carried(root, path)


def _listed(root: str, *arguments: str) -> list[str]:
    return git.output(root, *arguments).split("\0")[:-1]
