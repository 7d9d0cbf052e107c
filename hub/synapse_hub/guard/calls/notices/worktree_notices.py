"""Tell an agent in a worktree how branches are finished in this repository."""

from __future__ import annotations

import os

from synapse_git.landing.destinations import forges
from synapse_git.repo import checkout, guard_settings, mainlines, remotes, settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.sessions.notices import Notices


def mention_land(notices: Notices, agent: str, here: Checkout) -> None:
    """Once for each agent. Raises: CheckoutError."""
    if here.git_dir == here.common_dir or notices.has_told(agent, "land"):
        return
    advice = _landing_advice(here)
    if advice and not mainlines.read(here.common_dir).is_long_lived(checkout.branch(here.git_dir)):
        notices.say(agent, f"synapse-git: You are in a worktree. {advice}", ["land"])


def _landing_advice(here: Checkout) -> str:
    """'' unless a setting shows that the user finishes branches with `land`."""
    has_tests = bool(settings.LAND_TEST.get(here.settings))
    if remotes.uses_pull_requests(here.settings):
        steps = "rebases your commits, runs the tests" if has_tests else "rebases your commits"
        text = "Branches here end in pull requests. "
        if forges.is_any_installed(os.environ):
            text += f"If the user wants one, this {steps}, pushes them and opens or updates one"
        else:
            text += f"If the user wants your branch pushed, this {steps} and pushes it"
        return f"{text}:  synapse-git land --pr"
    if not has_tests:
        return ""
    text = "If the user wants your commits in the main branch, do not merge by hand. "
    text += "This rebases them, runs the tests, and moves the main branch"
    if guard_settings.read(here).policy.land_agents == "ask":
        text += ". It needs the user's yes, as a merge by hand does"
    text += ":  synapse-git land"
    if any(key.startswith("remote.") for key in here.settings):
        purpose = "For a pull request" if forges.is_any_installed(os.environ) else "To push the branch"
        text += f"\n{purpose} instead:  synapse-git land --pr"
    return text
