"""Combine a branch with its upstream in a temporary worktree, under the hooks that a pull would run."""

from __future__ import annotations

import os
import shlex

from synapse_git.base import files
from synapse_git.isolation.files import progress
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.invocation import Invocation
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.landing.model.steps import Steps
from synapse_git.landing.stages import combine
from synapse_git.landing.stages.combine import Combined, Method
from synapse_git.landing.stages.pull_plan import PullPlan
from synapse_git.merging.merged_cache import MergedPart
from synapse_git.repo import checkout

# These set up a checkout, as by installing packages. `post-merge` runs later, in the real one.
_SKIPPED_HOOKS = ("post-checkout", "post-merge")


def combine_commits(invocation: Invocation, steps: Steps, plan: PullPlan, method: Method) -> Combined:
    """Merge or rebase in a new worktree, which the caller removes. Raises: NotLanded, CheckoutError, OSError."""
    here = invocation.checkout
    without_hooks = steps.with_settings({"core.hooksPath": os.devnull})
    copy = combine.add_temporary_worktree(here, without_hooks, plan.local._replace(ref=""))
    detached = copy._replace(name=copy.root)
    hooks = f"{checkout.at(copy.root)}/pull-hooks"
    _forward_hooks(steps, here.root, hooks)
    with_hooks = steps.with_settings({"core.hooksPath": hooks})
    # Unlike a landing, a pull must not bring back what the upstream has reverted. So this is not looked up.
    part = MergedPart(plan.base, plan.base)
    try:
        return combine.combine(here, with_hooks, detached, plan.fetched, method, part)
    except NotLanded as failure:
        # A hook may need the project's packages. Copying them is slow, so only a failure pays for it.
        if failure.reason is not Reason.GIT or not _copy_environment(invocation, copy):
            raise
    return combine.combine(here, with_hooks, detached, plan.fetched, method, part)


def _forward_hooks(steps: Steps, root: str, folder: str) -> None:
    """Fill ``folder`` with scripts that run the hooks of the checkout at ``root``.

    A new worktree would lack them if they are in an ignored folder, as husky's are.
    """
    found = steps.run(root, "git rev-parse --path-format=absolute --git-path hooks")
    original = os.fsdecode(found.printed).removesuffix("\n")
    os.mkdir(folder, 0o700)
    if not os.path.isdir(original):
        return
    # A hook must not see our settings: it may look up `core.hooksPath` to find the next one.
    own_settings = int(steps.env.get("GIT_CONFIG_COUNT") or 0)
    for name in os.listdir(original):
        hook = f"{original}/{name}"
        if "." in name or name in _SKIPPED_HOOKS or not os.access(hook, os.X_OK):
            continue
        script = f'#!/bin/sh\nexport GIT_CONFIG_COUNT={own_settings}\nexec {shlex.quote(hook)} "$@"\n'
        files.write(f"{folder}/{name}", os.fsencode(script), 0o700)


def _copy_environment(invocation: Invocation, copy: Branch) -> bool:
    """Give the worktree what `prepare` would. False if there is nothing to copy."""
    from synapse_git.isolation.prepare.preparation import Preparation  # slow to load

    original = os.path.realpath(invocation.checkout.root)
    preparation = Preparation(original, copy.root, invocation.caller.env, progress.silent)
    preparation.carry(())
    return bool(preparation.copied)
