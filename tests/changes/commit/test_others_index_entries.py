"""Whatever the user has done to the index stays out of an agent's commit, and stays in the index."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

STAGINGS = {
    "a change": "echo more >>src/b.py; git add src/b.py",
    "a deletion": "git rm -q --cached src/b.py",
    "a mode": "git update-index --chmod=+x src/b.py",
    "the intent to add a new file": "echo new >new; git add -N new",
    "an ignored submodule": "git update-index --cacheinfo 160000,$(git rev-parse HEAD),lib",
}
SET_UP = """
mkdir lib
git config -f .gitmodules submodule.lib.path lib; git config -f .gitmodules submodule.lib.ignore all
git update-index --add --cacheinfo 160000,$(git rev-parse HEAD),lib
git add .gitmodules; git commit -qm more
"""


@pytest.mark.parametrize("staging", STAGINGS)
def test_what_the_user_has_staged_is_not_committed(box, staging):
    box.cwd = box.init("project")
    box.done("sh", "-ec", SET_UP)
    box.done("synapse-git", "install")
    SimulatedAgent.started(box).append("src/a.py")
    box.done("sh", "-ec", STAGINGS[staging])
    other_entries = ("git", "ls-files", "--stage", "--", ":!src/a.py")
    staged = box.done(*other_entries)

    box.done("synapse-git", "commit", "-m", "x", "--of", "claude-1")
    changed = box.done("git", "diff-tree", "-r", "--name-only", "--ignore-submodules=none", "HEAD^", "HEAD")
    assert changed.split() == ["src/a.py"]
    assert box.done(*other_entries) == staged
