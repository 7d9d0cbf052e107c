"""Check out ("fill") a worktree's submodules by cloning them from the original checkout.

A commit is fetched from the submodule's remote only if the original's clone lacks it.
"""

import os
from contextlib import suppress
from typing import NamedTuple

from synapse_git.isolation.files import mirror
from synapse_git.isolation.prepare import staging
from synapse_git.repo import git, no_hooks

_GITLINK = "160000"
# The timeout is long because Git's filters may have large files to fetch.
_TIMEOUT_S = 3600.0
# Git's own submodule commands refuse a local source. Here the source is a clone that the user has made, so allow it.
_FROM_DISK = ("-c", "protocol.file.allow=always")


class Submodule(NamedTuple):
    """A submodule of a checkout.

    Attributes:
        path: relative to the checkout that contains the submodule.
        commit: the commit that this checkout's index records for the submodule.
    """

    path: str
    commit: str


def listed(root: str) -> list[Submodule]:
    """List the checkout's direct submodules, except any outside a sparse checkout's paths. Raises: CheckoutError."""
    if not os.path.isfile(f"{root}/.gitmodules"):
        return []
    submodules = []
    for row in git.output(root, "ls-files", "--stage", "-z").split("\0"):
        if row.startswith(f"{_GITLINK} "):
            header, _, path = row.partition("\t")
            _, commit, stage = header.split()
            if stage == "0" and mirror.is_directory(f"{root}/{path}"):
                submodules.append(Submodule(path, commit))
    return submodules


def is_filled(root: str, path: str) -> bool:
    return os.path.lexists(f"{root}/{path}/.git")


def fill(original: str, root: str, submodule: Submodule, staged: str) -> bool:
    """Clone the submodule into the directory ``staged``, and move it into ``root``. Return false if its place is taken.

    Like the original's clone, the new clone fetches from and pushes to the submodule's remote.

    Raises: CheckoutError, OSError.
    """
    source, clone = f"{original}/{submodule.path}", mirror.make_parents(staged, submodule.path)
    _git(root, *_FROM_DISK, "clone", "--quiet", "--no-checkout", "--origin", "origin", "--", source, clone)
    # The new clone's origin/* are the original's local branches. Replace them with the original's origin/*.
    remote_branches = "+refs/remotes/origin/*:refs/remotes/origin/*"
    _git(clone, *_FROM_DISK, "fetch", "--quiet", "--prune", "--no-recurse-submodules", "origin", remote_branches)
    # If the original's clone is shallow, it may have the commit although cloning did not bring it along.
    if git.commit_id(source, submodule.commit) and not git.commit_id(clone, submodule.commit):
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
    # These commands write into the git dir, which a sandbox may forbid. Ignore a failure: the submodule also works with
    # its own `.git` directory inside it.
    for verb in ("init", "absorbgitdirs"):
        with suppress(git.GitFailed):
            _git(root, "submodule", "--quiet", verb, "--", f":(literal){submodule.path}")
    return True


def _git(directory: str, *arguments: str) -> None:
    """Run Git in ``directory``, without hooks and without ever asking for a password."""
    env = git.scrubbed(os.environ) | {"GIT_TERMINAL_PROMPT": "0"}
    with git.deadline(_TIMEOUT_S):
        git.run(["-C", directory, *no_hooks.OPTIONS, *arguments], env)
