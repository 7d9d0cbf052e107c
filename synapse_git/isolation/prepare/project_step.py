"""Run the project's own setup command, ``synapse.prepare.run``, in a new worktree.

The command creates what cannot be copied from another checkout, such as a build.
"""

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
    """Return the setup command for the worktree ``root``, or '' if none is set.

    Raises:
        CheckoutError: if Git fails, or if Git's configuration includes the command from a tracked file. Any branch
            could change such a file, and thereby the command.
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
    """Run the shell command ``line`` in ``root``, record a success, and return the exit status.

    The output goes to standard error. Call this only from the main thread. Raises: OSError.
    """
    status = running.run(Launch(["/bin/sh", "-c", line], root, {**env, "PWD": root}, []), quiet=True)
    if not status:
        prepared_state.remember_run(root, line)
    return status


def _is_tracked_in_repository_of(root: str, path: str) -> bool:
    """Return true if ``path`` is tracked in the repository of ``root``, or in one of its submodules.

    Other repositories do not count, because the user's own settings may be tracked in a dotfiles repository.
    """
    common_dir = _common_dir(root)
    enclosing_roots = [above for above in layout.upwards(os.path.dirname(path)) if os.path.lexists(f"{above}/.git")]
    if repo_paths.covers(common_dir, path) or common_dir not in map(_common_dir, enclosing_roots):
        return False
    return bool(
        git.output(enclosing_roots[0], "ls-files", "--", f":(literal){os.path.relpath(path, enclosing_roots[0])}")
    )


def _common_dir(root: str) -> str:
    return os.path.realpath(layout.common_dir(layout.git_dir_of(root)))
