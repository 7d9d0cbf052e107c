"""Agents that edit the same function never deadlock, and commit their work without the user's help."""

import runpy

import pytest

from tests.faults.one_function import FEATURES, FILE, START, Crew
from tests.faults.scale import times


@pytest.mark.parametrize("seed", range(times(2, 100)))
def test_three_agents_that_follow_the_advice_never_deadlock(box, repo, seed):
    box.done("synapse-git", "agents", "install", "claude", "codex", "--user")
    box.write(FILE, START)
    box.done("git", "add", FILE)
    box.done("git", "commit", "-qm", "mail")
    crew = Crew(box, seed)

    try:
        crew.play()
    finally:
        print("\n".join(crew.log), box.synapse("diff").text)

    assert not box.done("git", "status", "--porcelain")
    for commit in box.done("git", "rev-list", "--reverse", "HEAD", "--", FILE).split():
        version = box.write("version.py", box.done("git", "show", f"{commit}:{FILE}"), cwd=box.home)
        sent = runpy.run_path(str(version))["send"]("hello")
    assert all(sent[feature] for feature in FEATURES)
