"""Refuse to remove a worktree whose code the main checkout's virtualenv imports, after an install in that worktree."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence

from synapse_git.base import repo_paths
from synapse_git.isolation.environment import leads_back
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.rules.commands import resolve
from synapse_hub.guard.sessions.notices import Notices
from synapse_hub.shell.model.effects import EndsPullRequest, Removes, RemovesWorktree, Step


def check_removal(
    notices: Notices, run: HookRun, steps: Sequence[Step], on_unrepaired: Callable[[Checkout], None]
) -> None:
    """Refuse once to remove or move such a worktree. Raises: Denied, CheckoutError.

    ``on_unrepaired`` is called with the agent's checkout if the agent repeats the call without the repair.
    """
    removals = (Removes, RemovesWorktree, EndsPullRequest)
    removing = [step for step in steps if any(isinstance(effect, removals) for effect in step.effects)]
    effects = [effect for step in resolve.definite_steps(removing) for effect in step.effects]
    paths = [path for effect in effects if isinstance(effect, Removes) for path in effect.paths]
    folders = [os.path.realpath(path) for path in paths if os.path.isdir(path)]
    if not folders or not run.home:
        return
    for found in leads_back.repointed(run.home.common_dir):
        if not any(repo_paths.covers(folder, found.worktree) for folder in folders):
            continue
        if notices.remember_if_new(run.agent, f"removal of {found.worktree} under {found.virtualenv}"):
            ways = (found.repair, "Then repeat the call. It is refused only this once.")
            raise Denied(Explanation(f"{found.problem}, and would stop working without it.", ways))
        # The agent has not repaired it, and the turn's end cannot find it once the worktree is gone.
        on_unrepaired(run.home)
