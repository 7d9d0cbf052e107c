"""The hub sees each change of Git's configuration at the next hook, although it caches the settings."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

CHANGES = {
    "repository": "git config synapse.guard.typo 1",
    "user": "git config --global synapse.guard.typo 1",
    "a new file": "mkdir -p ~/.config/git; git config -f ~/.config/git/config synapse.guard.typo 1",
    "included": "git config -f ~/included synapse.guard.typo 1",
}


@pytest.mark.parametrize("place", CHANGES)
def test_a_changed_setting_is_seen_at_once(box, repo, place):
    (box.home / ".config/git").mkdir(parents=True, exist_ok=True)
    if place == "included":
        box.done("git", "config", "include.path", box.write("included", "", cwd=box.home))
    agent = SimulatedAgent.started(box)
    assert "typo" not in agent.heard_by_next_call()
    box.done("sh", "-c", CHANGES[place])
    assert "typo" in agent.heard_by_next_call()
