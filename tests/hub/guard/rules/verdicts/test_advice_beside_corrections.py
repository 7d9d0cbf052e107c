"""The commit that a refusal advises, when the user has overwritten the agent's line in another file."""

import re

from tests.simulated_agent.agent import SimulatedAgent


def test_the_advised_commit_omits_a_file_with_only_the_users_correction(box, repo):
    agent, other = SimulatedAgent.started(box), SimulatedAgent.started(box)
    committed = (repo / "src/b.py").read_text()
    agent.write("src/b.py", f"{committed}limit = 10\n")
    box.write("src/b.py", f"{committed}print(done)\n")
    agent.edit("src/a.py", "a = 1\n", "first = 0\na = 1\n")
    other.edit("src/a.py", "a = 1\n", "a = 1\nlast = 2\n")
    refusal = agent.run("git add src/a.py && git commit -m work", check=False).text

    agent.run(re.search(r"synapse-git commit -m work.*", refusal)[0])

    assert box.done("git", "show", "--name-only", "--format=").split() == ["src/a.py"]
