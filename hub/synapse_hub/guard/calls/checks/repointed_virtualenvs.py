"""Refuse to remove a worktree from which the main checkout's virtualenv imports the project.

An editable install (``pip install -e .``) in a linked worktree can repoint the main checkout's virtualenv at that
worktree. The virtualenv then stops working when the worktree is removed.
"""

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
    """Refuse the first attempt to remove or move such a worktree, and say how to repair the virtualenv.

    Args:
        on_unrepaired: called with the agent's checkout if the agent repeats the call without the repair.

    Raises: Denied, CheckoutError.
    """
    removals = (Removes, RemovesWorktree, EndsPullRequest)
    removing = [step for step in steps if any(isinstance(effect, removals) for effect in step.effects)]
    # `definite_steps` resolves conditional effects, so that only `Removes` needs to be looked at.
    effects = [*step.effects for step in resolve.definite_steps(removing)]
    paths = [*effect.paths for effect in effects if isinstance(effect, Removes)]
    folders = [os.path.realpath(path) for path in paths if os.path.isdir(path)]
    if not folders or not run.home:
        return
    for repointed in leads_back.repointed(run.home.common_dir):
        if not any(repo_paths.covers(folder, repointed.worktree) for folder in folders):
            continue
        if notices.remember_if_new(run.agent, f"removal of {repointed.worktree} under {repointed.virtualenv}"):
            advice = (repointed.repair, "Then repeat the call. It is refused only this once.")
            raise Denied(Explanation(f"{repointed.problem}, and would stop working without it.", advice))
        # The agent has repeated the call without repairing the virtualenv. Report that now: once the worktree is gone,
        # the check at the end of the agent's turn can no longer detect the problem.
        on_unrepaired(run.home)
