"""Fill a worktree's submodules from the clones that the original checkout has, without the network if possible."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import NamedTuple

from synapse_git.isolation.files import mirror
from synapse_git.isolation.prepare import staging
from synapse_git.repo import git, no_hooks

_GITLINK = "160000"
# Filters may have large files to fetch.
_TIMEOUT_S = 3600.0
# Git allows no local source in its own submodule commands. Ours is a clone that the user has made.
_FROM_DISK = ("-c", "protocol.file.allow=always")


class Submodule(NamedTuple):
    """``path``: relative to the checkout around it. ``commit``: the one that this checkout's index has."""

    path: str
    commit: str


def listed(root: str) -> list[Submodule]:
    """Those directly in the checkout, but not outside a sparse checkout's paths. Raises: CheckoutError."""
    if not os.path.isfile(f"{root}/.gitmodules"):
        return []
    submodules = []
    for row in git.output(root, "ls-files", "--stage", "-z").split("\0"):
        if row.startswith(f"{_GITLINK} "):
            facts, _, path = row.partition("\t")
            _, commit, stage = facts.split()
            if stage == "0" and mirror.is_directory(f"{root}/{path}"):
                submodules.append(Submodule(path, commit))
    return submodules


def is_filled(root: str, path: str) -> bool:
    return os.path.lexists(f"{root}/{path}/.git")


def fill(original: str, root: str, submodule: Submodule, staged: str) -> bool:
    """Clone it below ``staged``, and move it to its place. False if that is taken. Raises: CheckoutError, OSError.

    Like the original's clone, it fetches from and pushes to the submodule's remote.
    """
    source, clone = f"{original}/{submodule.path}", mirror.make_parents(staged, submodule.path)
    _git(root, *_FROM_DISK, "clone", "--quiet", "--no-checkout", "--origin", "origin", "--", source, clone)
    # Its origin/* would be the original's local branches.
    remote_branches = "+refs/remotes/origin/*:refs/remotes/origin/*"
    _git(clone, *_FROM_DISK, "fetch", "--quiet", "--prune", "--no-recurse-submodules", "origin", remote_branches)
    if git.commit_id(source, submodule.commit) and not git.commit_id(clone, submodule.commit):  # a shallow one
        _git(clone, *_FROM_DISK, "fetch", "--quiet", "--update-shallow", "origin", submodule.commit)
    if url := git.output(source, "config", "--get", "remote.origin.url", ok=(0, 1)):
        _git(clone, "remote", "set-url", "--", "origin", url)
    else:
        _git(clone, "remote", "remove", "origin")
    if not git.commit_id(clone, submodule.commit):
        _git(clone, "fetch", "--quiet", "--no-recurse-submodules", "origin", submodule.commit)
    _git(clone, "checkout", "--quiet", "--no-recurse-submodules", "--detach", submodule.commit, "--")
    if not staging.publish(staged, root, submodule.path):
        return False
    # These write into the git dir, which a sandbox may forbid. The submodule also works with its own `.git` in it.
    for verb in ("init", "absorbgitdirs"):
        with suppress(git.GitFailed):
            _git(root, "submodule", "--quiet", verb, "--", f":(literal){submodule.path}")
    return True


def _git(directory: str, *arguments: str) -> None:
    """It never asks for a password."""
    env = git.scrubbed(os.environ) | {"GIT_TERMINAL_PROMPT": "0"}
    with git.deadline(_TIMEOUT_S):
        git.run(["-C", directory, *no_hooks.OPTIONS, *arguments], env)
