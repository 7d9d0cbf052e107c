"""Find the uncommitted files that would be lost if a worktree were removed.

A file may be deleted only if it exists elsewhere, or can certainly be rebuilt. A directory name such as ``build`` does
not prove that, so such a directory is saved for a while ("set aside").
"""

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
# Directories that an installer or interpreter can recreate.
_INSTALLED = ("node_modules", "bower_components", ".pnpm-store", "__pycache__")
# The standard entries of a virtualenv. Anything else in it may be somebody's work, such as the clone that an editable
# install puts into src.
_OF_VIRTUALENV = ("bin", "include", "lib", "lib64", "share", "pyvenv.cfg", "CACHEDIR.TAG", ".gitignore", ".lock", STAMP)
_SUBMODULE = "160000"
_UNTRACKED = ("ls-files", "-z", "--others", "--exclude-standard")


class OwnFiles(NamedTuple):
    """The files of a worktree that exist nowhere else.

    Attributes:
        work: files that may be somebody's work. They prevent the worktree's removal.
        doubtful: files that look like build output. They are set aside, and the worktree is removed.
    """

    work: list[str]
    doubtful: list[str]


def find(root: str, main_root: str) -> OwnFiles:
    """Return the files that only the worktree at ``root`` has, compared with main's checkout at ``main_root``.

    Raises: CheckoutError, OSError.
    """
    # Every changed tracked file is work. `mode` is None for an untracked file.
    found = OwnFiles([change.path for change in worktree_changes.find(root) if change.mode is not None], [])
    tracked = []
    for entry in _git_entries(root, "ls-files", "-z", "-v", "--stage"):
        facts, _, path = entry.partition("\t")
        letter, mode, *_ = facts.split()
        if mode == _SUBMODULE and not os.path.lexists(f"{root}/{path}/.git"):
            continue
        tracked.append(path)
        # `git status` hides edits in files that are marked skip-worktree (letter S) or assume-unchanged (a lower-case
        # letter). A normal file has the letter H.
        if letter != "H" and os.path.lexists(f"{root}/{path}") and not _exists_in_main(root, main_root, path):
            found.work.append(path)
    untracked = _git_entries(root, *_UNTRACKED)
    ignored = _git_entries(root, *_UNTRACKED, "--ignored", "--directory")
    unlisted = unlisted_files.find(root, [path.removesuffix("/") for path in (*tracked, *untracked, *ignored)])
    found.work.extend(path for path in sorted(unlisted) if not path.endswith(_DISPOSABLE_ENDINGS))
    for path in untracked:
        if not _is_disposable_file(root, main_root, path):
            (found.doubtful if selection.is_compiled(path) else found.work).append(path)
    _add_ignored(root, main_root, ignored, found)
    return found


def _add_ignored(root: str, main_root: str, ignored: list[str], found: OwnFiles) -> None:
    """Add to ``found`` those ``ignored`` paths that may not simply be deleted."""
    rules = selection.RecordingRules.read(root)
    listed = {path.removesuffix("/") for path in ignored}
    # Git may list both a directory and its contents. Start from the topmost paths only.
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
        # `rebuildable` has the patterns for paths that a tool can fill again.
        elif looks_like_output or rules.rebuildable.match(path):
            found.doubtful.append(path)
        else:
            waiting += [f"{path}/{name}" for name in names]


def _is_disposable_file(root: str, main_root: str, path: str) -> bool:
    if path.endswith(_DISPOSABLE_ENDINGS) or own_hooks.is_our_file(root, path):
        return True
    return _exists_in_main(root, main_root, path)


def _exists_in_main(root: str, main_root: str, path: str) -> bool:
    """Return true if main's checkout has the same file, or if this is an unchanged copy that `prepare` made of it."""
    full, in_main = f"{root}/{path}", f"{main_root}/{path}"
    if not os.path.exists(in_main) or repo_paths.covers(os.path.realpath(root), os.path.realpath(in_main)):
        return False
    # A database with a non-empty journal or write-ahead log has data that a comparison of the main file would miss.
    if databases.standing_logs(full):
        return False
    with suppress(OSError):
        if filecmp.cmp(full, in_main, shallow=False):
            return True
    return prepared_state.is_as_carried(root, path)


def _git_entries(root: str, *arguments: str) -> list[str]:
    return git.output(root, *arguments).split("\0")[:-1]
