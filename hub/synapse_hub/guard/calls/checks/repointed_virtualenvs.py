"""Report that an install in a worktree has made the main checkout's virtualenv import that worktree's code."""

from __future__ import annotations

import os
from collections.abc import Sequence

from synapse_git.agents.agent_names import session_of
from synapse_git.base import repo_paths
from synapse_git.isolation.environment import leads_back
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.rules.commands import resolve
from synapse_hub.guard.sessions.notices import Notices
from synapse_hub.shell.model.effects import EndsPullRequest, Removes, RemovesWorktree, Step

_TOLD = "repointed "


def tell_person(notices: Notices, agent: str, here: Checkout) -> None:
    """Queue the report, once for each session unless it is repaired and happens again. Raises: CheckoutError."""
    session, prefix = session_of(agent), f"{_TOLD}{here.common_dir} "
    current = {f"{prefix}{found.virtualenv} {found.worktree}": found for found in leads_back.repointed(here.common_dir)}
    notices.forget_key(session, *(key for key in notices.told_keys(session, prefix) if key not in current))
    for key, found in current.items():
        if notices.first(session, key):
            notices.add_for_person(session, f"{found.problem}. {found.repair}")


def check_removal(notices: Notices, run: HookRun, steps: Sequence[Step]) -> None:
    """Refuse once to remove or move such a worktree. Raises: Denied, CheckoutError."""
    removals = (Removes, RemovesWorktree, EndsPullRequest)
    removing = [step for step in steps if any(isinstance(effect, removals) for effect in step.effects)]
    effects = [effect for step in resolve.settled(removing) for effect in step.effects]
    paths = [path for effect in effects if isinstance(effect, Removes) for path in effect.paths]
    folders = [os.path.realpath(path) for path in paths if os.path.isdir(path)]
    if not folders or not run.home:
        return
    for found in leads_back.repointed(run.home.common_dir):
        if not any(repo_paths.covers(folder, found.worktree) for folder in folders):
            continue
        if notices.first(run.agent, f"removal of {found.worktree} under {found.virtualenv}"):
            ways = (found.repair, "Then repeat the call. It is refused only this once.")
            raise Denied(Explanation(f"{found.problem}, and would stop working without it.", ways))
        # The agent has not repaired it, and the turn's end cannot find it once the worktree is gone.
        tell_person(notices, run.agent, run.home)
