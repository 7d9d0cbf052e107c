"""The work in a dropped stash entry can be recovered, even if it was stashed before the guard was installed."""

import pytest

from tests.hub.watch.watching import lost
from tests.simulated_agent.agent import SimulatedAgent


@pytest.fixture
def agent(box):
    root = box.init("older")
    box.cwd = root
    box.write("src/a.py", (root / "src/a.py").read_text() + "stashed = 'work'\n")
    box.write("draft.md", "a new file\n")
    box.write("key.pem", "excluded\n")
    box.done("git", "stash", "-qu")
    box.done("git", "config", "synapse.history.exclude", "*.pem")
    box.done("synapse-git", "install")
    agent = SimulatedAgent.started(box, root)
    agent.run("make --version")
    return agent


def test_a_stash_dropped_by_a_script_is_reported_and_recoverable(box, agent):
    told = agent.run_script("git stash clear; git gc -q").text
    assert "took away uncommitted work of the user: draft.md" in told
    assert "key.pem" not in box.synapse("recover").text
    assert "stashed" not in box.synapse("diff", agent.name, "--turn", "1").text
    box.done("synapse-git", "recover", ".")
    assert "stashed = 'work'" in (box.cwd / "src/a.py").read_text()
    assert (box.cwd / "draft.md").read_text() == "a new file\n"


def test_recovering_a_dropped_stash_keeps_the_files_other_uncommitted_changes(box, agent):
    file = box.write("src/a.py", "import os\na = 1\n")
    agent.run_script("git stash clear")
    box.done("synapse-git", "recover", "src/a.py")
    assert file.read_text() == "import os\na = 1\nstashed = 'work'\n"
    assert "src/a.py" not in lost(box)


@pytest.mark.parametrize(
    "script",
    [
        "git stash pop -q",
        "sed -i '1i first = 1' src/a.py; git commit -qam first; git stash pop -q",
        "git stash pop -q; git add -A; git commit -qm all",
        "git worktree add -q ../other; cd ../other; git stash pop -q",
    ],
)
def test_a_pop_loses_nothing(box, agent, script):
    box.done("sh", "-ec", script.replace("git commit", "git -c core.hooksPath=/dev/null commit"))
    assert "took away" not in agent.run("make --version").text
    assert lost(box) == {}
