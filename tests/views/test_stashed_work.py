"""`status` lists the work that an agent has left in the stash, and names whose it is."""

from tests.changes.turns.clone import Clone
from tests.simulated_agent.agent import SimulatedAgent


def test_another_agents_stashed_work_is_listed_until_it_is_back(box, repo):
    clone = Clone(box)
    holder = SimulatedAgent.started(box)
    holder.play_turn("a feature", ["echo HELD >>src/a.py"])
    script = box.write("stash.sh", "git stash -q", cwd=box.home)
    clone.turn("echo OWN >>src/b.py", f"sh {script}")

    (item,) = clone.needs("stashed")
    assert item["text"] == f"{clone.agent.name} left work of {holder.name} and you in long, src/a.py in the stash"
    assert item["agents"] == [clone.agent.name, holder.name]
    holder.event("SessionEnd")
    assert [item["text"] for item in clone.needs("stashed")] == [item["text"]]
    box.done("sh", "-ec", item["advice"].rpartition(": ")[2], cwd=box.home)
    assert clone.needs("stashed") == []
