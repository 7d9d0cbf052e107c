"""List a repository's submodules, check and restore our Git hooks, and register worktrees with the hub.

Our Git hooks are also called the "guard". The hub is the background process that grants claims and records changes.
"""

import os
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base import hub_process
from synapse_git.base.errors import CheckoutError, SynapseError
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.client.worktree_registry import WorktreeRegistry
from synapse_git.repo import checkout, config_places, git, git_config
from synapse_git.repo.checkout import Checkout
lazy from synapse_hooks.git import hook_files, install

GUARD = "guard"
"""The name under which the hub records that a worktree has our Git hooks."""

_GITLINK = b"160000 "


# ---- submodules ----


def submodules(roots: Iterable[str], env: Mapping[str, str]) -> list[str]:
    """Return the roots of all initialised submodules in the checkouts at ``roots``, including nested submodules."""
    all_roots, to_visit = [], [*roots]
    while to_visit:
        root = to_visit.pop()
        if not os.path.lexists(f"{root}/.gitmodules"):
            continue
        listed = git.run(["-C", root, "ls-files", "--stage", "-z"], git.scrubbed(env))
        links = [os.fsdecode(entry.partition(b"\t")[2]) for entry in listed.split(b"\0") if entry.startswith(_GITLINK)]
        inner = [f"{root}/{path}" for path in links if os.path.lexists(f"{root}/{path}/.git")]
        to_visit += inner
        all_roots += inner
    return sorted(all_roots)


# ---- Git hooks ----


class Hooks(NamedTuple):
    """The state of our Git hooks in one checkout.

    Attributes:
        active: true if commits there run our hooks.
        wrong: a description of what is wrong with the hooks.
    """

    active: bool
    wrong: str


def hooks(root: str, env: Mapping[str, str]) -> Hooks:
    """Return the state of our Git hooks in the checkout at ``root``."""
    try:
        status = install.status(root, env)
    except SynapseError as error:
        return Hooks(False, str(error))
    return Hooks(bool(status["mode"]) and status["guarded"], str(status["detail"]))


def is_guarded_in_place(here: Checkout) -> bool:
    """Return true if our hooks are in the repository's own hooks directory, and work there.

    This check starts no process. `hooks` also covers the other ways of installing them.
    """
    if "core.hookspath" in here.settings:
        return False
    # These are the hooks that the guard cannot work without.
    for name in hook_files.DECISIVE:
        path = f"{here.common_dir}/hooks/{name}"
        ours = hook_files.read(path)
        if not ours or not ours.works or not os.access(path, os.X_OK):
            return False
    return True


def hooks_of(roots: Iterable[str], env: Mapping[str, str]) -> dict[str, Hooks]:
    """Return the state of our Git hooks in each of ``roots``."""
    return {root: hooks(root, env) for root in roots}


def restore_guard(context: Context, here: Checkout) -> None:
    """Put the hooks back where another tool has displaced them, and say so."""
    if displaced := here.displaced():
        try:
            install.install(here.outer.root, context.env)
            # Installing may have changed core.hooksPath.
            here.outer.settings = git_config.read(here.outer.root, context.env).settings
            if here.outer is not here:
                here.take_outer_settings(here.settings)
            output.message(f"note: {displaced}. It is back now")
        except SynapseError as error:
            output.message(f"note: {displaced}, and cannot be put back: {error}")


# ---- registration with the hub ----


def is_persons_shell(context: Context) -> bool:
    return not context.env.get("SYNAPSE_AGENT") and not agent_names.within_agent(context.env)


def remember_git_config(context: Context, here: Checkout) -> None:
    """If this is the user's shell, make the hub read Git's configuration from the same files as the shell.

    Raises: SynapseError.
    """
    # If SYNAPSE_HUB names a particular hub, leave that hub's configuration alone.
    if not is_persons_shell(context) or hub_process.configured(context.env):
        return
    try:
        config_places.remember_persons(context.hub, here.outer.root)
    except OSError as error:
        output.message(f"note: the hub was not told where your Git configuration is: {error}")


def registry(context: Context) -> WorktreeRegistry:
    """Return an object that registers worktrees with the hub, together with the state of their Git hooks."""
    return WorktreeRegistry(context, lambda root: [GUARD] if hooks(root, context.env).active else [], output.message)


def ensure_listed(context: Context, here: Checkout) -> None:
    """Register the worktree unless the hub knows it at this path. Raises: SynapseError."""
    registry(context).ensure_listed(here)


def tell_hub_of_all(context: Context, here: Checkout) -> None:
    """Register this worktree, and again the repository's other known worktrees, since they share its hooks.

    Raises: SynapseError.
    """
    worktrees = registry(context)
    worktrees.register(here)
    for root in checkout.all_of(here.root, context.env):
        if root == here.root:
            continue
        with suppress(CheckoutError):  # a broken one does not concern this command
            other = checkout.find(root, context.env)
            if other.tree() and other.root != here.root:
                worktrees.register(other)


def root_of(context: Context, tree: str) -> str:
    """Return the path of the worktree with the id ``tree``, for display, or '' if the hub does not know it."""
    known = context.query("/v2/worktrees", worktree=tree).document["worktrees"] if tree else []
    return output.place(known[0]["root"], context.env) if known else ""
