"""The worktrees and submodules of a repository: which there are, how their Git hooks stand, what the hub is told."""

from __future__ import annotations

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

GUARD = "guard"
"""What the hub calls a worktree's Git hooks."""

_GITLINK = b"160000 "


# ---- what there is ----


def submodules(roots: Iterable[str], env: Mapping[str, str]) -> list[str]:
    """The roots of all initialised submodules in the checkouts ``roots``, those of submodules included."""
    found, waiting = [], [*roots]
    while waiting:
        root = waiting.pop()
        if not os.path.lexists(f"{root}/.gitmodules"):
            continue
        listed = git.run(["-C", root, "ls-files", "--stage", "-z"], git.scrubbed(env))
        links = [os.fsdecode(one.partition(b"\t")[2]) for one in listed.split(b"\0") if one.startswith(_GITLINK)]
        inner = [f"{root}/{path}" for path in links if os.path.lexists(f"{root}/{path}/.git")]
        waiting += inner
        found += inner
    return sorted(found)


# ---- their Git hooks ----


class Hooks(NamedTuple):
    """``active``: do commits there pass our hooks? ``wrong``: what is amiss with them, in words."""

    active: bool
    wrong: str


def hooks(root: str, env: Mapping[str, str]) -> Hooks:
    """How the hooks of the checkout at ``root`` stand."""
    from synapse_hooks.git import install

    try:
        found = install.status(root, env)
    except SynapseError as error:
        return Hooks(False, str(error))
    return Hooks(bool(found["mode"]) and found["guarded"], str(found["detail"]))


def is_guarded_in_place(here: Checkout) -> bool:
    """Do our hooks work from the repository's own directory? This starts no process; `hooks` covers all cases."""
    from synapse_hooks.git import hook_files

    if "core.hookspath" in here.settings:
        return False
    for name in hook_files.DECISIVE:
        path = f"{here.common_dir}/hooks/{name}"
        ours = hook_files.read(path)
        if not ours or not ours.works or not os.access(path, os.X_OK):
            return False
    return True


def hooks_of(roots: Iterable[str], env: Mapping[str, str]) -> dict[str, Hooks]:
    """How they stand in each of ``roots``."""
    return {root: hooks(root, env) for root in roots}


def restore_guard(context: Context, here: Checkout) -> None:
    """Put the hooks back where another tool has displaced them, and say so."""
    if displaced := here.displaced():
        from synapse_hooks.git import install

        try:
            install.install(here.outer.root, context.env)
            # Installing may have changed core.hooksPath.
            here.outer.settings = git_config.read(here.outer.root, context.env).settings
            if here.outer is not here:
                here.take_outer_settings(here.settings)
            output.message(f"note: {displaced}. It is back now")
        except SynapseError as error:
            output.message(f"note: {displaced}, and cannot be put back: {error}")


# ---- what the hub is told ----


def is_persons_shell(context: Context) -> bool:
    return not context.env.get("SYNAPSE_AGENT") and not agent_names.within_agent(context.env)


def remember_git_config(context: Context, here: Checkout) -> None:
    """Have the hub read Git's configuration where this shell has it, if that is the person's. Raises: SynapseError."""
    if not is_persons_shell(context) or hub_process.configured(context.env):
        return
    try:
        config_places.remember_persons(context.hub, here.outer.root)
    except OSError as error:
        output.message(f"note: the hub was not told where your Git configuration is: {error}")


def registry(context: Context) -> WorktreeRegistry:
    """Registers worktrees together with the state of their Git hooks."""
    return WorktreeRegistry(context, lambda root: [GUARD] if hooks(root, context.env).active else [], output.message)


def ensure_listed(context: Context, here: Checkout) -> None:
    """Register the worktree unless the hub knows it at this path. Raises: SynapseError."""
    registry(context).ensure_listed(here)


def tell_hub_of_all(context: Context, here: Checkout) -> None:
    """Register the worktree, and the others that the hub knows: they share its hooks. Raises: SynapseError."""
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
    """Where the worktree with the id ``tree`` stands, for people; '' where the hub does not know it."""
    known = context.query("/v2/worktrees", worktree=tree).document["worktrees"] if tree else []
    return output.place(known[0]["root"], context.env) if known else ""
