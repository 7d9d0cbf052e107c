"""``synapse.prepare.run``: the project's own step, for what cannot be copied, such as a build."""

from __future__ import annotations

import os
from collections.abc import Mapping

from synapse_git.base import layout, repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.isolation.alone import running
from synapse_git.isolation.alone.launch import Launch
from synapse_git.isolation.prepare import prepared_state
from synapse_git.repo import git, git_config
from synapse_git.repo.settings import PREPARE_RUN


def command(root: str) -> str:
    """For the worktree ``root``, '' if none is set.

    Raises: CheckoutError, also if Git's configuration includes it from a tracked file. A branch could change that.
    """
    entry = git_config.read(root, os.environ).last(PREPARE_RUN.key)
    if not entry or not entry.value.strip():
        return ""
    path = os.path.realpath(os.path.join(root, entry.file))
    if _is_tracked_in_repository_of(root, path):
        raise CheckoutError(
            f"{PREPARE_RUN.key} is not run, because it comes from the tracked file {repo_paths.show(path)}. "
            f"Remove it there, and set it yourself: git config {PREPARE_RUN.key} COMMAND"
        )
    return entry.value.strip()


def run(line: str, root: str, env: Mapping[str, str]) -> int:
    """Its exit status. Its output goes to standard error. Only for the main thread. Raises: OSError."""
    status = running.run(Launch(["/bin/sh", "-c", line], root, {**env, "PWD": root}, []), quiet=True)
    if not status:
        prepared_state.remember_run(root, line)
    return status


def _is_tracked_in_repository_of(root: str, path: str) -> bool:
    """Also in a submodule. The user's own settings may be tracked in a repository of dotfiles, which is another."""
    common_dir = _common_dir(root)
    around = [above for above in layout.upwards(os.path.dirname(path)) if os.path.lexists(f"{above}/.git")]
    if repo_paths.covers(common_dir, path) or common_dir not in map(_common_dir, around):
        return False
    return bool(git.output(around[0], "ls-files", "--", f":(literal){os.path.relpath(path, around[0])}"))


def _common_dir(root: str) -> str:
    return os.path.realpath(layout.common_dir(layout.git_dir_of(root)))
