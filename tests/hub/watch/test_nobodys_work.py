"""Conflict markers, and a tool's files in a directory that ignores itself, do not count as anybody's work."""

import pytest

from tests.hub.watch.watching import lost
from tests.simulated_agent.agent import SimulatedAgent


@pytest.mark.parametrize("style", ["merge", "diff3"])
@pytest.mark.parametrize("tool", ["sed", "write"])
def test_resolving_the_users_conflict_and_keeping_both_sides_is_no_loss(box, repo, style, tool):
    script = f"""git config merge.conflictStyle {style}; echo 'limit = 1' >src/a.py; git commit -qam one
        echo 'mine = compute()' >src/a.py; git stash -q; echo 'theirs = []' >src/a.py; git commit -qam two
        ! git stash pop; git stash drop -q"""
    box.done("sh", "-ec", script)
    agent = SimulatedAgent.started(box)
    if tool == "sed":
        outcome = agent.run("sed -i -E '/^(<<<<<<<|=======|>>>>>>>|[|]{7}|limit)/d' src/a.py")
    else:
        outcome = agent.write("src/a.py", "theirs = []\nmine = compute()\n")
    assert (repo / "src/a.py").read_text() == "theirs = []\nmine = compute()\n"
    assert ("took away" in outcome.text, lost(box)) == (False, {})


@pytest.mark.parametrize(("directory", "mark"), [(".venv", "pyvenv.cfg"), ("pkg/.tool_cache", "CACHEDIR.TAG")])
@pytest.mark.parametrize("is_watched", [False, True])
def test_an_agent_may_remove_a_directory_that_a_tool_fills(box, repo, directory, mark, is_watched):
    agent = SimulatedAgent.started(box) if is_watched else None
    for name, content in ((".gitignore", "*"), (mark, "made by a tool\n"), ("lib/site.py", "code = 1\n")):
        box.write(f"{directory}/{name}", content)
    agent = agent or SimulatedAgent.started(box)
    agent.run(f"rm -rf {directory}")
    assert directory not in box.synapse("recover").text


def test_the_users_notes_in_a_self_ignoring_directory_are_protected(box, repo):
    box.write("notes/.gitignore", "*\n")
    box.write("notes/plan.md", "the plan\n")
    assert SimulatedAgent.started(box).dry_run("rm -rf notes").decision == "ask"
