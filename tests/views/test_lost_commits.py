"""`recover` and `status` show dropped commits until they are back."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent


@pytest.mark.parametrize("by_hand", ["", "git commit -q --allow-empty -m later; git cherry-pick ORIG_HEAD"])
def test_dropped_commits_are_listed_until_they_are_back(box, repo, by_hand):
    box.done("sh", "-c", "echo mine >mine.txt; git add .; git commit -qm mine")
    SimulatedAgent.started(box).run_script("git reset -q --hard HEAD~1")
    assert "merge --ff" in box.synapse("status", env={"COLUMNS": "300"}).text
    listed = box.synapse("recover").out
    assert "main lost the commit" in listed and "Nothing was lost" not in listed
    box.stop_hub()
    (loss,) = box.synapse("recover", "--json").json()["lost_commits"]
    box.done("sh", "-c", by_hand or loss["command"])
    assert (repo / "mine.txt").exists()
    assert box.synapse("recover", "--json").json()["lost_commits"] == []
    assert "merge --ff" not in str(box.synapse("status", "--json").json()["needs_you"])
