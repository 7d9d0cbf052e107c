"""An agent replaces a line that an ended session has left, while the index still has that line."""

from tests.simulated_agent.agent import SimulatedAgent

LEFT = "a = 1\nleft_over = compute(1)\n"


def test_a_replaced_leftover_is_recoverable_after_it_leaves_the_index(box, repo):
    agent, ended = SimulatedAgent.started(box), SimulatedAgent.started(box)
    ended.write("src/a.py", LEFT)
    ended.end_session()
    agent.run("git add -A")
    agent.edit("src/a.py", "left_over = compute(1)", "print('something else')")
    agent.run("git add src/a.py && git commit -qm work", yes=True)
    assert "left_over" not in box.done("git", "log", "-p")
    versions = box.synapse("recover", "--list", "src/a.py", "--json").json()["versions"]
    [saved] = [version for version in versions if version["reason"] == f"before an edit by {agent.name}"]
    assert saved["kept"] and saved["size"] == len(LEFT)
