"""An agent may set aside or discard its edit of a file that a colleague has claimed since."""

import pytest

from tests.hub.team.hosts import pair
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until


@pytest.fixture
def team(box, tmp_path):
    """A team in which an edit does not keep a colleague from claiming the file."""
    with pair(box, tmp_path, "--edits", "warn") as hosts:
        yield hosts


@pytest.mark.parametrize(
    "call",
    [
        "git stash -q && git pull -q --ff-only",
        "git restore src/a.py && git pull -q --ff-only",
        "git fetch -q && git reset -q --hard origin/main",
        "git stash -q && git pull -q --ff-only && git stash pop -q",
        "git pull -q --rebase --autostash",
    ],
)
def test_an_agent_gets_past_its_edit_of_a_claimed_file_but_changes_it_no_further(team, call):
    owner, member = team
    agent = SimulatedAgent.started(member)
    agent.append("src/a.py")
    owner.done("synapse-git", "claim", "src/a.py", agent="ana")
    assert owner.commit("src/b.py", "ana").code == 0
    owner.done("git", "push", "-q", agent="ana")
    until(lambda: agent.dry_run("echo more >>src/a.py").refusal)
    assert "SCOPE_CONFLICT" in agent.run("git commit -qam mine", check=False).text

    assert agent.run(call).ok
    assert (member.repo / "src/b.py").read_text() == "by ana\n"
    assert "SCOPE_CONFLICT" in agent.write("src/a.py", check=False).refusal
    agent.shell("echo more >>src/a.py")
    assert "SCOPE_CONFLICT" in agent.run("git commit -qam mine", check=False).text
