"""Find what a linked worktree lacks before tests can run there, such as dependencies or ``.env``.

`synapse-git prepare` copies these files (the "environment") from another checkout (the "original"). This module only
reads, so the hub (the background server) may call it too.
"""

import os
from collections.abc import Mapping
from contextlib import suppress

from synapse_git.base import layout, repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.history.storage import selection
from synapse_git.isolation.environment import ignored_files, leads_back
from synapse_git.isolation.environment.ignored_files import Environment
from synapse_git.isolation.prepare import prepared_state, project_step, staging, submodules
from synapse_git.isolation.toolchains import virtualenvs
from synapse_git.repo import checkout, refs
from synapse_git.repo.settings import PREPARE_RUN


def original_of(root: str, env: Mapping[str, str]) -> str:
    """Return the real path of the checkout from which the worktree at ``root`` gets its environment, or '' if none.

    That is the main checkout or, in a bare repository, the worktree of the default branch. Raises: CheckoutError.
    """
    common_dir = layout.common_dir(layout.git_dir_of(root))
    main_root = checkout.work_tree(common_dir, env)
    if main_root != common_dir and os.path.realpath(layout.git_dir_of(main_root)) == os.path.realpath(common_dir):
        return os.path.realpath(main_root)
    default_branch = refs.branch(common_dir)
    for git_dir in checkout.all_git_dirs(common_dir)[1:]:
        with suppress(OSError):
            if default_branch and refs.branch(git_dir) == default_branch:
                return os.path.realpath(checkout.linked(git_dir), strict=True)
    return ""


def in_worktree(root: str, env: Mapping[str, str]) -> list[str]:
    """List what the worktree at ``root`` lacks, as phrases for the user, with the most important first.

    The list is empty if ``root`` is not a linked worktree. Files that `prepare` would copy but tests do not need, such
    as notes and editors' settings, do not count. Raises: CheckoutError.
    """
    root = os.path.realpath(root)
    original = original_of(root, env)
    if original in ("", root):
        return []
    environment = with_active_virtualenv(ignored_files.environment(original, env), original, root, env)
    installed = [path for path in environment.dependencies if not path.endswith((".lock", ".egg-info"))]
    needed = [*environment.virtualenvs, *installed, *filter(_is_project_setting, environment.files)]
    needed.sort(key=lambda path: path.count("/"))
    for submodule in submodules.listed(root):
        if submodules.is_filled(original, submodule.path):
            needed.append(submodule.path)
    # `included` has the files that `.worktreeinclude` lists.
    needed += environment.included
    # A path is "free" if nothing is there, or only a directory with caches.
    lacking = [repo_paths.show(path) for path in dict.fromkeys(needed) if staging.is_free(root, path)]
    # Ignore an error about the project's setup step. `prepare` itself explains why it does not run the step.
    with suppress(CheckoutError):
        if (step := project_step.command(root)) and not prepared_state.has_run(root, step):
            lacking.append(f"what {PREPARE_RUN.key} makes")
    return lacking


def with_active_virtualenv(environment: Environment, original: str, root: str, env: Mapping[str, str]) -> Environment:
    """Return ``environment``, with a ``.venv`` added if it has no virtualenv but needs one.

    It needs one if an active virtualenv outside the worktree imports from the original.
    """
    without_pythonpath = {**env, "PYTHONPATH": ""}
    outside = [*filter(virtualenvs.is_virtualenv, leads_back.pythons_into(original, root, without_pythonpath))]
    if outside and not environment.virtualenvs:
        return environment._replace(virtualenvs={".venv": outside[0]})
    return environment


def advice(root: str, env: Mapping[str, str]) -> str:
    """Return a sentence that says what the worktree lacks, or '' if it lacks nothing. Raises: CheckoutError.

    The sentence ends with a `prepare` command that works from any directory.
    """
    if lacking := in_worktree(root, env):
        return f"its worktree lacks {texts.few(lacking)}. Run: synapse-git prepare {texts.shell(root)}"
    return ""


def _is_project_setting(path: str) -> bool:
    """Return true for a settings file of the project. Files in hidden directories belong to tools, and do not count."""
    is_of_tool = any(name.startswith(".") for name in path.split("/")[:-1])
    return selection.is_settings(path) and not is_of_tool and not path.endswith(".md")
