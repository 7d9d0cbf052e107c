"""What a linked worktree lacks of its original's environment. This only reads, so the hub may ask."""

from __future__ import annotations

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
    """The real root of the checkout whose environment the one at ``root`` gets. Raises: CheckoutError.

    It is the main checkout, or in a bare repository the worktree of the default branch. '' if there is none.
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
    """In words, the most important first. Empty for a checkout that is no linked worktree. Raises: CheckoutError.

    Files that `prepare` would copy but tests do not need, such as notes and editors' settings, do not count.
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
    needed += environment.included
    lacking = [repo_paths.show(path) for path in dict.fromkeys(needed) if staging.is_free(root, path)]
    with suppress(CheckoutError):  # `prepare` says why it does not run the step
        if (step := project_step.command(root)) and not prepared_state.has_run(root, step):
            lacking.append(f"what {PREPARE_RUN.key} makes")
    return lacking


def with_active_virtualenv(environment: Environment, original: str, root: str, env: Mapping[str, str]) -> Environment:
    """Add ``.venv`` for an active virtualenv outside the checkout that imports from the original."""
    in_any_shell = {**env, "PYTHONPATH": ""}
    outside = [*filter(virtualenvs.is_virtualenv, leads_back.pythons_into(original, root, in_any_shell))]
    if outside and not environment.virtualenvs:
        return environment._replace(virtualenvs={".venv": outside[0]})
    return environment


def advice(root: str, env: Mapping[str, str]) -> str:
    """A sentence with the command to run from anywhere, '' if the worktree lacks nothing. Raises: CheckoutError."""
    if lacking := in_worktree(root, env):
        return f"its worktree lacks {texts.few(lacking)}. Run: synapse-git prepare {texts.shell(root)}"
    return ""


def _is_project_setting(path: str) -> bool:
    """Tools keep their own in hidden directories."""
    is_of_tool = any(name.startswith(".") for name in path.split("/")[:-1])
    return selection.is_settings(path) and not is_of_tool and not path.endswith(".md")
